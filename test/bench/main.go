//go:build linux

// Command bench measures speed and cost of quorumd, and checks them against limits.
//
//	make bench                              # everything, over three hours, as root
//	make bench FLAGS='--parts leave,stall'  # some parts
//	make -s bench FLAGS=--json > bench.json
//
// Parts:
//
//	leave    how long a node takes to leave at a scale-in, from the notice in instance metadata to
//	         the completed hook
//	stall    how long a client waits for a write while the leader's node leaves, and after the
//	         leader's etcd is killed
//	slow     how long a write on the other members takes two minutes after the leader's disk has
//	         become slow; needs strace
//	connected
//	         how long a client with one connection waits for a write while its member's node leaves
//	idle     AWS calls of idle agents in 15 minutes, with the settings of quorumd init; size of the binary
//	booted   CPU time and memory of idle agents on systemd hosts, with the settings of quorumd init;
//	         needs root
//	replace  how long the replacement of a node takes, compared with a script that replaces an etcd
//	         process without an agent
//	lock     the cost of the lock while many nodes wait for it, compared with a lock on one key;
//	         FleetLock's requests, compared with a put and a delete
//	stuck    how long the agents take to force an election, compared with an operator who restarts
//	         all members at the same time
//	poll     the cost of status requests between idle agents, in bytes and CPU time
//	defrag   how long a client waits for a write while its member is defragmented, compared with
//	         etcdctl defrag
//	full     how long a cluster with full databases refuses writes after a compaction
//	backup   how much longer a write takes while an agent uploads a backup
//	restore-test
//	         how much longer a write takes while an agent tests a restore
//	year     the memory of an agent whose bucket has the snapshots of a year
//	log      how much longer a write takes while an agent uploads etcd's log; that agent's memory
//	local-idle, local-backup, local-log
//	         like booted, backup and log, and with their flags, but each of three members has its own store
//	replay   how long a replay of the log takes, compared with the same writes of a client
//	history  how the time and the memory of quorumd backup history grow with the log
//	week     how long quorumd backup history takes for a week of log in a distant bucket
//	undelete how the time of quorumd backup undelete grows; whether 100,000 keys cause an election
//	verify   how much longer a write takes while the data is compared; what that adds to a leave
//	top      how much longer a write takes while quorumd top reads 1 GB; whether a lease ends; its memory
//	top-files
//	         how the CPU time and the memory of quorumd top grow with the data
//	compress how long a compressed backup takes, compared with etcdctl, zstd and an upload
//	encrypt, encrypt-replay
//	         how much longer a backup, a restore and a replay take with encryption
//	upload   the memory of an agent that uploads 200 MB and 2 GB to S3; how the time of a backup and
//	         of a restore grows; a restore, compared with a download, zstd and etcdutl
//	recover  how long the remaining member takes to serve clients again after the loss of two of
//	         three members, compared with an operator who uses etcd's own tools
//	volumes  how long a recovery from the volumes of lost members takes; what etcd.volume adds to a
//	         replacement, and to the calls of idle agents; needs root
//
// The command prints the table to standard output, and its progress to standard error. The exit
// code is 0 if all values are within their limits, 2 for invalid arguments, 130 for an interrupted
// run, and 1 for every other failure.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/test/world/processhosts"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := newRoot().ExecuteContext(ctx)
	stop()
	os.Exit(exitCode(err))
}

type usageError struct{ error }

func exitCode(err error) int {
	var usage usageError
	switch {
	case err == nil:
		return 0
	case errors.Is(err, context.Canceled):
		return 130
	case errors.As(err, &usage):
		fmt.Fprintf(os.Stderr, "bench: %v (see --help)\n", err)
		return 2
	}
	fmt.Fprintln(os.Stderr, "bench:", err)
	return 1
}

// options are the flags of a run.
type options struct {
	parts   []string      // names of the parts to measure
	samples int           // number of samples for the parts "leave", "replace", "log" and "connected"
	idle    time.Duration // how long to measure idle agents
	sizes   []int         // cluster sizes for the parts "replace" and "stuck"
	waiters []int         // numbers of waiting nodes for the part "lock"
	etcd    string        // minor version of etcd, such as "3.6"
	quorumd string        // path of the agent's binary; if it is "", the benchmark builds the agent
	mib     int           // size of the large database for the parts "defrag" and "recover", in MiB
	scale   float64       // factor for the sizes of the databases in the parts "backup", "verify", "compress" and "upload"
	logs    string        // directory for the logs of all nodes; if it is "", no logs are kept
	json    bool          // whether to print JSON instead of a table
}

// parts lists the parts of the benchmark, in the order in which they run.
var parts = []struct {
	name    string
	measure func(context.Context, *bench) error
}{
	{"idle", measureIdle},
	{"booted", measureBooted},
	{"leave", measureLeave},
	{"stall", measureStall},
	{"slow", measureSlow},
	{"connected", measureConnected},
	{"replace", measureReplace},
	{"lock", measureLock},
	{"stuck", measureStuck},
	{"poll", measurePoll},
	{"defrag", measureDefrag},
	{"full", measureFull},
	{"backup", measureBackup},
	{"restore-test", measureRestoreTest},
	{"year", measureYear},
	{"log", measureLog},
	{"local-idle", measureLocalIdle},
	{"local-backup", measureLocalBackup},
	{"local-log", measureLocalLog},
	{"replay", measureReplay},
	{"history", measureHistory},
	{"week", measureWeek},
	{"undelete", measureUndelete},
	{"verify", measureVerify},
	{"top", measureTop},
	{"top-files", measureTopFiles},
	{"compress", measureCompress},
	{"encrypt", measureEncrypt},
	{"encrypt-replay", measureEncryptedReplay},
	{"upload", measureUpload},
	{"recover", measureRecover},
	{"volumes", measureVolumes},
}

func partNames() (names []string) {
	for _, p := range parts {
		names = append(names, p.name)
	}
	return names
}

func newRoot() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Measure speed and cost of quorumd, and check them against limits",
		Example: `  make bench
  make bench FLAGS='--parts leave,stall --samples 20'
  make -s bench FLAGS=--json`,
		Args: func(cmd *cobra.Command, args []string) error {
			if err := cobra.NoArgs(cmd, args); err != nil {
				return usageError{err}
			}
			return nil
		},
		SilenceUsage: true, SilenceErrors: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return run(cmd.Context(), o, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&o.parts, "parts", partNames(), "names of the parts to measure")
	f.IntVar(&o.samples, "samples", 8, `number of samples for the parts "leave", "replace", "log" and "connected"; the part "stall" takes twice as many, and the parts "stuck", "defrag", "full" and "recover" take half as many`)
	f.DurationVar(&o.idle, "idle", 2*time.Minute, `how long to measure idle agents in the parts "booted", "poll" and "volumes"`)
	f.IntSliceVar(&o.sizes, "sizes", []int{3, 5}, `cluster sizes for the parts "replace" and "stuck"`)
	f.IntSliceVar(&o.waiters, "waiters", []int{100, 1000, 5000}, `numbers of waiting nodes for the part "lock"`)
	f.IntVar(&o.mib, "mib", values, `size of the large database for the parts "defrag" and "recover", in MiB`)
	f.Float64Var(&o.scale, "scale", 1, `factor for the sizes of the databases in the parts "backup", "restore-test", "year", "history", "week", "undelete", "verify", "top", "top-files", "compress", "encrypt" and "upload"`)
	f.StringVar(&o.etcd, "etcd", "3.6", "minor version of etcd; must be the name of a directory in test/world/etcd")
	f.StringVar(&o.quorumd, "quorumd", "", "path of the agent's stripped binary (default: build the agent from this checkout)")
	f.StringVar(&o.logs, "logs", "", "directory for the logs of all nodes (default: no logs)")
	f.BoolVar(&o.json, "json", false, "print JSON instead of a table")
	cmd.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return usageError{err} })
	return cmd
}

// bench is one run of the benchmark.
type bench struct {
	options
	bin      processhosts.Binaries
	fleets   int // number of fleets (test clusters) launched so far
	progress io.Writer
	results  []result
}

func run(ctx context.Context, o options, out, progress io.Writer) error {
	for _, p := range o.parts {
		if !slices.Contains(partNames(), p) {
			return usageError{fmt.Errorf("unknown part %q: must be one of %s", p, strings.Join(partNames(), ", "))}
		}
	}
	if o.samples < 1 {
		return usageError{errors.New("--samples must be at least 1")}
	}
	bin, err := processhosts.Build(ctx, o.etcd, o.quorumd, progress)
	if err != nil {
		return errors.Join(ctx.Err(), err)
	}
	b := &bench{options: o, bin: bin, progress: progress}
	// A run takes hours, so neither a failed part nor an interruption discards the other figures.
	for _, p := range parts {
		if !slices.Contains(o.parts, p.name) || ctx.Err() != nil {
			continue
		}
		if failed := p.measure(ctx, b); failed != nil {
			b.say("%s has failed: %v", p.name, failed)
			err = errors.Join(err, fmt.Errorf("measure %s: %w", p.name, failed))
		}
	}
	show := printTable
	if o.json {
		show = printJSON
	}
	return errors.Join(err, ctx.Err(), show(out, b.results), missedLimits(b.results))
}

func (b *bench) say(format string, args ...any) { fmt.Fprintf(b.progress, format+"\n", args...) }

// launch starts a fleet with the given number of nodes, and waits until all members are healthy
// voters. The caller must close the fleet.
func (b *bench) launch(ctx context.Context, size int) (*processhosts.Fleet, error) {
	return b.launchAs(ctx, size, func(*processhosts.Config) {})
}

// launchAs is like launch, but the function change can modify the configuration of the fleet first.
func (b *bench) launchAs(ctx context.Context, size int, change func(*processhosts.Config)) (*processhosts.Fleet, error) {
	b.fleets++
	logs := b.logs
	if logs != "" { // all fleets use the same instance ids, so each fleet needs its own directory
		logs = filepath.Join(logs, strconv.Itoa(b.fleets))
	}
	cfg := processhosts.Config{Binaries: b.bin, Logs: logs}
	change(&cfg)
	f, err := processhosts.New(cfg)
	if err != nil {
		return nil, err
	}
	err = f.Launch(size)
	if err == nil {
		err = settle(ctx, f)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// memoryDir is a file system in memory, for data whose disk must not affect a measurement.
const memoryDir = "/dev/shm"

func settle(ctx context.Context, f *processhosts.Fleet) error {
	ctx, cancel := context.WithTimeoutCause(ctx, 2*time.Minute, errors.New("timed out after 2 minutes"))
	defer cancel()
	_, err := f.Settle(ctx)
	return err
}

// quietTime is the pause before a measurement. After two members have connected to each other, etcd
// refuses membership changes for 5 s. This delay rarely matters in production, so the benchmark
// does not measure it.
const quietTime = 6 * time.Second

// sleep waits for the duration d. If ctx ends first, it returns an error.
func sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
