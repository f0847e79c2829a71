// Package look has the commands that show the cluster or the manual, such as status, doctor and docs.
// Other commands use its report of all agents, and its words for a state.
package look

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/daemon"
	"github.com/quorumd/quorumd/agent/tls/certs"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// maxPolls is the maximum number of concurrent requests to agents.
const maxPolls = 8

// statusFlags are the flags of `quorumd status`. `quorumd health` has some of them.
type statusFlags struct {
	endpoint, socket string
	files            certs.Files
	watch, verbose   bool
	interval         time.Duration
	output           *cli.Choice
}

const defaultInterval = 2 * time.Second

func StatusCommand(a *cli.App) *cobra.Command {
	var f statusFlags
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the state of the cluster, what to do, and all members",
		Long: `Show the state of the cluster in the first line, and what to do in the second line:
  OK        every voter that the group needs is healthy
  DEGRADED  a voter is missing or unhealthy, but etcd still works if one more voter fails
  AT RISK   etcd works, but stops if one more voter fails
  DOWN      etcd accepts no writes, or this node reaches no quorum
  UNKNOWN   the agent does not know the state

If these lines are shortened, "details:" and "advice:" below the table have the whole texts.
The line "runbook:" links to the steps for this situation.

The table shows the newest observations of all agents. DOING is the reason why a node acts
or waits. 'quorumd explain' describes each reason. AGE is the time since the member last
responded. With --verbose the command also shows all decisions, the lock, and the age of
each observation of this node's agent.

Exit codes:
  0  the cluster is ok
  3  this node's agent does not respond, or a restore has stopped it
  5  any other state
With --watch the exit code does not depend on the cluster. For scripts use 'quorumd health'.

If etcd.peer_ca_file is set, the agents use mutual TLS, and so does this command. It uses
the certificates of the configuration, or those of --ca-file, --cert-file and --key-file.
The certificate of an agent must be valid for the address in its URL.`,
		Example: `  quorumd status
  quorumd status --watch --interval 5s
  quorumd status --output json
  quorumd status --endpoint http://10.0.0.7:2382    # what another agent observes
  quorumd status --endpoint https://10.0.0.7:2382 --ca-file ca.pem --cert-file me.pem --key-file me.key`,
		Args: cobra.NoArgs,
	}
	f.output = cli.OutputFlag(cmd, "table", "json")
	agentFlags(cmd, &f)
	cmd.Flags().BoolVarP(&f.verbose, "verbose", "v", false, "also show decisions, the lock and the age of each observation")
	cmd.Flags().BoolVarP(&f.watch, "watch", "w", false, "repeat until interrupted; without a terminal, print one line each time")
	cmd.Flags().DurationVar(&f.interval, "interval", defaultInterval, "time between two updates with --watch")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		client, err := a.AgentClientFor(f.endpoint, f.files)
		if err != nil {
			return err
		}
		read, err := statusReader(a, f, client)
		if err != nil {
			return err
		}
		if f.watch {
			return watch(cmd.Context(), a, f, read, client)
		}
		r, err := readState(cmd.Context(), a, f, read, client)
		if err != nil {
			return err
		}
		if f.output.Value == "json" {
			err = a.UI.JSON(r)
		} else {
			err = printReport(a.UI, withLocalFacts(cmd.Context(), a, f, r), f.verbose)
		}
		if err != nil {
			return err
		}
		if r.agent == agentFails {
			return cli.StateError{Code: cli.ExitUnreachable}
		}
		return statusError(r.Cluster)
	}
	return cmd
}

// agentFlags adds the flags that select an agent and its certificates.
func agentFlags(cmd *cobra.Command, f *statusFlags) {
	cmd.Flags().StringVar(&f.endpoint, "endpoint", "", "URL of another agent (default: this node's agent)")
	cli.SocketFlag(cmd, &f.socket)
	cmd.Flags().StringVar(&f.files.CA, "ca-file", "", "CA of the agents' certificates (default: the configuration's etcd.peer_ca_file)")
	cmd.Flags().StringVar(&f.files.Cert, "cert-file", "", "client certificate for the agents (default: etcd.peer_cert_file)")
	cmd.Flags().StringVar(&f.files.Key, "key-file", "", "key of the client certificate (default: etcd.peer_key_file)")
}

// statusReader returns a function that reads the status of the agent that the flags select.
func statusReader(a *cli.App, f statusFlags, client *http.Client) (cli.StatusFunc, error) {
	if f.interval < 100*time.Millisecond {
		return nil, cli.UsageError{Err: fmt.Errorf("--interval %s is too short: must be at least 100ms", f.interval)}
	}
	if f.endpoint != "" && f.socket != "" {
		return nil, cli.UsageError{Err: errors.New("--endpoint and --socket exclude each other: use one of them")}
	}
	if f.endpoint != "" {
		if !strings.HasPrefix(f.endpoint, "http://") && !strings.HasPrefix(f.endpoint, "https://") {
			return nil, cli.UsageError{Err: fmt.Errorf("invalid --endpoint %q: must be a URL such as http://10.0.0.7:2382, or https if etcd's peers use TLS", f.endpoint)}
		}
		return func(ctx context.Context) (peer.Status, error) {
			return peer.Fetch(ctx, client, f.endpoint)
		}, nil
	}
	path := a.ControlPath(f.socket)
	return func(ctx context.Context) (peer.Status, error) { return cli.LocalStatus(ctx, path) }, nil
}

// Report has the status of all agents. `quorumd status --output json` prints it.
type Report struct {
	Version int         `json:"version"`
	Self    peer.Status `json:"self"`
	// Warning is set if Self is out of date, because the agent responds but its main loop is stalled.
	Warning string `json:"warning,omitempty"`
	// Cluster is the state of the cluster, usually as Self reports it.
	Cluster peer.Cluster `json:"cluster"`
	// Group is the newest observation of the group by any agent. It is null if Self knows no group.
	Group  *groupFact   `json:"group"`
	Others []RemoteNode `json:"others"`
	// journals has the last lines of each failing unit, by the name of its warning.
	journals map[string][]string
	// Unless agent is agentDecides, the report has only Cluster.
	agent agentState
}

// withLocalFacts adds what the command reads on this machine to the report of this node's agent. The
// agent must not publish the journals of failing units, and reads the backups only while it makes them.
func withLocalFacts(ctx context.Context, a *cli.App, f statusFlags, r Report) Report {
	if f.endpoint != "" || r.agent != agentDecides {
		return r
	}
	r.journals = map[string][]string{}
	for _, w := range r.Self.Decision.Warnings {
		r.journals[w.Name] = daemon.JournalOf(ctx, a.RunningConfig(), w.Name)
	}
	return r
}

// RemoteNode is the report of another node's agent.
type RemoteNode struct {
	Instance string `json:"instance"`
	URL      string `json:"url,omitempty"`
	// Status is null if the agent does not respond. Error is then the cause.
	Status *peer.Status `json:"status"`
	Error  string       `json:"error,omitempty"`
	// cause is the error of a request that has returned no status.
	cause error
}

// ReadReport reads the status of one agent with the function read. Then it reads the status of all
// other agents that this agent knows.
func ReadReport(ctx context.Context, read cli.StatusFunc, client *http.Client) (Report, error) {
	s, err := read(ctx)
	r := Report{Version: 1, Self: s, Others: []RemoteNode{}}
	if errors.Is(err, peer.ErrStalled) {
		r.Warning = err.Error()
	} else if err != nil {
		return Report{}, err
	}
	var g errgroup.Group
	g.SetLimit(maxPolls)
	for _, agent := range s.Agents {
		if agent.EC2 == "terminated" || agent.EC2 == "not-found" {
			continue
		}
		r.Others = append(r.Others, RemoteNode{Instance: agent.Instance, URL: agent.URL})
	}
	for i := range r.Others {
		g.Go(func() error {
			r.Others[i].poll(ctx, client)
			return nil
		})
	}
	err = g.Wait()
	r.Group = r.newestGroup()
	r.Others = slices.DeleteFunc(r.Others, r.hasLeft)
	r.Cluster = r.cluster()
	return r, err
}

// poll reads the status of the node's agent.
func (o *RemoteNode) poll(ctx context.Context, client *http.Client) {
	if o.URL == "" {
		o.Error = "its address is unknown"
		return
	}
	s, err := peer.Fetch(ctx, client, o.URL)
	switch {
	case err == nil && s.Instance != o.Instance:
		o.Error = fmt.Sprintf("the agent of %s responds at %s instead", s.Instance, o.URL)
		return
	case errors.Is(err, peer.ErrStalled):
		o.Error = err.Error()
	case err != nil:
		o.Error, o.cause = shortError(err), err
		return
	}
	o.Status = &s
}

// shortError returns only the last part of an error if the agent cannot be reached, for example
// "connection refused". The other parts repeat the URL.
func shortError(err error) string {
	if cli.TimedOut(err) {
		return "timed out"
	}
	msg := err.Error()
	if _, cause, found := strings.CutLast(msg, ": "); found && errors.Is(err, peer.ErrUnreachable) {
		return cause
	}
	return msg
}

// watch repeats readState until ctx ends. If the agent does not respond, it prints the error and
// continues.
func watch(ctx context.Context, a *cli.App, f statusFlags, read cli.StatusFunc, client *http.Client) error {
	tick := time.NewTicker(f.interval)
	defer tick.Stop()
	for {
		r, err := readState(ctx, a, f, read, client)
		if ctx.Err() != nil {
			return nil
		}
		if err := showUpdate(ctx, a, f, r, err); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// showUpdate prints one update of --watch. If the status could not be read, it prints the error err
// instead.
func showUpdate(ctx context.Context, a *cli.App, f statusFlags, r Report, err error) error {
	switch {
	case f.output.Value == "json":
		if err != nil {
			SayError(a.UI, err)
			return nil
		}
		return json.NewEncoder(a.UI.Out).Encode(r) // one line for each update
	case a.UI.Terminal:
		// Move the cursor home, then clear the screen.
		if _, werr := fmt.Fprint(a.UI.Out, "\x1b[H\x1b[2J"); werr != nil {
			return werr
		}
		if err != nil {
			SayError(a.UI, err)
			return nil
		}
		return printReport(a.UI, withLocalFacts(ctx, a, f, r), f.verbose)
	case err != nil:
		SayError(a.UI, err)
		return nil
	}
	_, werr := fmt.Fprintln(a.UI.Out, cli.Clean(r.line()))
	return werr
}
