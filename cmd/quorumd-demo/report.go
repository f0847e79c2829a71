package main

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/quorumd/quorumd/test/world/processhosts"
)

// report prints a table of all steps, and the number of lost writes.
func (d *demo) report(out io.Writer) {
	fmt.Fprintln(out)
	tw := tabwriter.NewWriter(out, 0, 4, 3, ' ', 0)
	fmt.Fprintln(tw, "STEP\tVOTERS\tTOOK\tNOTICE TO COMPLETED HOOK\tSTART TO NEW VOTER\tLONGEST WRITE STALL")
	for _, s := range d.steps {
		fmt.Fprintf(tw, "%s\t%d\t%s\t%s\t%s\t%s\n", s.name, s.voters, short(s.ended.Sub(s.began)), short(s.leaveTime), short(s.joinTime), short(s.stall))
	}
	tw.Flush()
	lost := "not checked"
	if d.lost >= 0 {
		lost = strconv.Itoa(d.lost)
	}
	fmt.Fprintf(out, "\nacknowledged writes: %d   lost: %s   longest write stall: %s\n",
		d.writer.Acked(), lost, short(d.writer.LongestStall()))
}

func short(d time.Duration) string {
	switch {
	case d == 0:
		return "-"
	case d < time.Second:
		return d.Round(time.Millisecond).String()
	}
	return fmt.Sprintf("%.1fs", d.Seconds())
}

// printCommands prints commands to explore the running cluster.
func (d *demo) printCommands(out io.Writer) {
	f := d.fleet
	fmt.Fprintf(out, "\nThe cluster runs until you press Ctrl-C. Try these commands in another shell:\n\n")
	fmt.Fprintln(out, "  # choose a node for the commands of quorumd")
	for _, h := range f.Hosts() {
		fmt.Fprintf(out, "  export QUORUMD_CONFIG=%s QUORUMD_BACKUP_URL=%s   # %s, %s\n", h.ConfigFile(), f.BackupURL(), h.Name, h.ID)
	}
	fmt.Fprintln(out, "\n  # show the state of the cluster, and why each node acts or waits")
	fmt.Fprintf(out, "  %s status\n", f.Binaries().Quorumd)
	if all := f.Hosts(); len(all) > 0 {
		fmt.Fprintf(out, "  curl %s\n  curl %s\n", all[0].StatusURL(), all[0].MetricsURL())
		if m := all[0].Machine(); m != nil {
			fmt.Fprintln(out, "\n  # check whether a node can join the cluster; the variables have the addresses of the emulated AWS")
			fmt.Fprintf(out, "  %s DBUS_SYSTEM_BUS_ADDRESS=%s %s doctor\n", strings.Join(all[0].AgentEnv(), " "), m.Address(), f.Binaries().Quorumd)
		}
	}
	fmt.Fprintln(out, "\n  # the members of etcd")
	fmt.Fprintf(out, "  %s --endpoints %s member list -w table\n", f.Binaries().Etcdctl, strings.Join(f.Endpoints(), ","))
	fmt.Fprintln(out, "\n  # the group: show its events, scale it, terminate an instance")
	fmt.Fprintf(out, "  curl %s/_fake/timeline\n", f.AWS())
	fmt.Fprintf(out, "  curl -d '{\"desired\":5}' %s/_fake/groups/%s/desired\n", f.AWS(), processhosts.Group)
	if all := f.Hosts(); len(all) > 0 {
		fmt.Fprintf(out, "  curl -d '{}' %s/_fake/instances/%s/terminate\n", f.AWS(), all[0].ID)
	}
	d.printBackupCommands(out)
	fmt.Fprintf(out, "\n  # the logs of all nodes\n  ls %s\n", f.LogDir())
}
