package know

import (
	"cmp"
	"slices"

	"github.com/quorumd/quorumd/agent/model"
)

// LostFiles is what one agent has missed in the backup store.
type LostFiles struct {
	model.LostFiles
	By model.InstanceID
}

// LostFiles returns what each agent has last missed of this cluster's backups, the newest finding first.
func (p *Pass) LostFiles() (all []LostFiles) {
	add := func(by model.InstanceID, l model.LostFiles) {
		if l.Cluster != 0 && l.Cluster == p.State.Backups.Newest.Cluster {
			all = append(all, LostFiles{l, by})
		}
	}
	add(p.View.Self.Instance, p.View.LogCheck.Lost)
	for id, f := range p.View.Peers {
		add(id, f.Value.Log.Lost.ReadAt(f.At))
	}
	slices.SortFunc(all, func(a, b LostFiles) int { return cmp.Or(b.At.Compare(a.At), cmp.Compare(a.By, b.By)) })
	return all
}
