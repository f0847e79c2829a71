package repair

import (
	"github.com/spf13/cobra"

	"github.com/quorumd/quorumd/agent/restore"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// addLeaseFlags adds the flags with which an operator overrules which leases return.
func addLeaseFlags(cmd *cobra.Command, o *restore.Options) {
	cmd.Flags().BoolVar(&o.DropLeases, "drop-leases", false, "also remove the leases that can still be alive, with their keys")
	cmd.Flags().BoolVar(&o.KeepLeases, "keep-leases", false, "also bring back the leases that have run out, with their keys")
}

func checkLeaseFlags(o restore.Options) error {
	if o.DropLeases && o.KeepLeases {
		return cli.Mistake("--drop-leases and --keep-leases contradict each other: remove one, or both to keep only the living leases")
	}
	return nil
}
