package report

import (
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// backupRoomWarning warns on all nodes if the backups of any node have reached etcd's reserve. That also holds
// while another node makes the backups, because its disk is usually as large, and will be next.
func backupRoomWarning(p *know.Pass, warn func(name, format string, args ...any)) {
	var full []string
	if dir := p.View.NoBackupRoom; dir != "" {
		full = append(full, dir+" on "+string(p.View.Self.Instance))
	}
	for id, f := range p.View.Peers {
		if dir := f.Value.NoBackupRoom; dir != "" && p.List.HasInstance(id) && !p.AgentUnresponsive(id) {
			full = append(full, dir+" on "+string(id))
		}
	}
	if len(full) == 0 {
		return
	}
	slices.Sort(full)
	warn(model.WarnLowDiskSpace, "no more backups fit into %s, because etcd is on the same disk and needs the rest of it; "+
		"free some space or enlarge that disk, or set backup.url to a store on another disk; the backups then continue by themselves", strings.Join(full, " and "))
}
