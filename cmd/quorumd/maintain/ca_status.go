package maintain

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/api/control"
	"github.com/quorumd/quorumd/agent/tls/cachange"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

func caStatusCommand(a *cli.App) *cobra.Command {
	var socket string
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show which members and applications still use the old CA",
		Long: `Show how far the replacement of the CA is. Run the command on a member. Its agent opens new
connections to all members, and sees there which certificates they present, and which CAs they accept.`,
		Example: "  quorumd ca status",
		Args:    cobra.NoArgs,
	}
	cli.SocketFlag(cmd, &socket)
	output := cli.OutputFlag(cmd, "text", "json")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		path := a.ControlPath(socket)
		ca, err := control.NewClient(path).CA(cmd.Context())
		if err != nil {
			return cli.ExplainUnreachable(path, err)
		}
		if output.Value == "json" {
			return a.UI.JSON(ca)
		}
		return printCA(a, ca)
	}
	return cmd
}

func printCA(a *cli.App, ca cachange.CA) error {
	out := a.UI.Out
	if !ca.Expires.IsZero() {
		fmt.Fprintf(out, "The CA expires on %s.\n", ca.Expires.UTC().Format(cli.ExpiryFormat))
	}
	if ca.ID == "" {
		_, err := fmt.Fprintln(out, "This node knows of no replacement.")
		return err
	}
	fmt.Fprintf(out, "This node issues its certificates from %s.\n", describeCA(ca))
	var rows [][]string
	for _, m := range ca.Members {
		rows = append(rows, []string{m.Name, m.State()})
	}
	fmt.Fprintln(out)
	if err := cli.Table(out, []string{"MEMBER", "STATE"}, rows); err != nil {
		return err
	}
	fmt.Fprintln(out)
	if len(ca.Applications) > 0 {
		fmt.Fprintf(out, "These applications still have a certificate of the old CA: %s\n", cli.Clean(strings.Join(ca.Applications, ", ")))
	}
	_, err := fmt.Fprintln(out, nextCAStep(ca))
	return err
}

// describeCA names a CA as quorumd ca replace does, so that an operator notices a node that lacks the newest one.
func describeCA(ca cachange.CA) string {
	age := max(0, time.Since(ca.Created))
	ago := fmt.Sprintf("%d days", age/(24*time.Hour))
	if age < 48*time.Hour {
		ago = age.Round(time.Second).String()
	}
	return fmt.Sprintf("the CA %s, which was created on %s, %s ago", ca.ID, ca.Created.UTC().Format(cli.ExpiryFormat), ago)
}

func nextCAStep(ca cachange.CA) string {
	switch {
	case ca.IsOutdated():
		return "Next, give this node the newest file with the CA, for example with the script of quorumd init."
	case !ca.Reached(cachange.CAAcceptsOld):
		return "Next, check that each member runs an agent of this release. Outside AWS, give it the new file, for example with the script of quorumd init."
	case len(ca.Applications) > 0:
		return "Next, give each of them a new certificate, restart it, and run: quorumd ca finish"
	case ca.AcceptsOld:
		return "Next, restart each application that has not read its new certificate yet, and run: quorumd ca finish"
	case ca.Code == "":
		return "Next, run: quorumd ca finish"
	case ca.OldExpires.IsZero():
		return "The last replacement is complete."
	}
	return "Next, run this on your own computer, with the flags of 'quorumd ca replace'. Outside AWS, then update each machine: quorumd ca forget " + ca.Code
}
