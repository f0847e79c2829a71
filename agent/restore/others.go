package restore

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/peer"
	"github.com/quorumd/quorumd/agent/shell"
)

// checkOthers returns an error if other instances can start the old cluster again. This is possible
// if a majority of the old cluster's voters still have their data. The old cluster and the restored
// cluster would then both accept writes. Only EC2's state "terminated" proves that an instance
// never returns.
func (r *Restore) checkOthers(ctx context.Context) error {
	rec, err := r.store.Load()
	if err != nil {
		return err
	}
	if r.onStatic() {
		return r.checkListedOthers(rec)
	}
	ids, unknown := r.group.Fleet(), 0
	for _, v := range rec.Voters {
		if ids = append(ids, v.Instance); v.Instance == "" && v.Member != rec.Member {
			unknown++ // no agent has found out on which instance this voter runs
		}
	}
	for _, m := range r.Contents.Members { // a new node has no saved voters
		ids = append(ids, model.InstanceID(m.Name))
	}
	if old, err := model.ParseID[model.ClusterID](r.group.ClusterTag); err == nil {
		tagged, err := r.aws.Tagged(ctx, old)
		if err != nil {
			return err
		}
		ids = slices.AppendSeq(ids, maps.Keys(tagged))
	}
	slices.Sort(ids)
	instances, err := r.aws.Instances(ctx, ids)
	if err != nil {
		return err
	}
	certs, err := r.certificates()
	if err != nil {
		return err
	}
	agents := peer.Reader{Client: peer.NewClient(certs.Peer), URL: r.cfg.AgentURL}
	var left []string
	for _, id := range slices.Compact(ids) {
		i, known := instances[id]
		if _, listed := r.group.Find(id); !listed && r.group.IsOther(i.Group) {
			continue // the snapshot or the group's tag is a copy, and that group keeps its own cluster
		}
		// The group's tag lists the voters in other regions and accounts, which EC2 does not know here.
		gone := i.State == model.InstanceTerminated || i.State == model.InstanceNotFound && !slices.Contains(r.group.Fleet(), id)
		if known && id != r.self.Instance && !gone && mayHaveData(ctx, agents, id, i.Address) {
			left = append(left, string(id))
		}
	}
	if len(left)+unknown < max(1, model.Quorum(len(rec.Voters))) {
		return nil
	}
	if unknown > 0 {
		left = append(left, fmt.Sprintf("%d members on unknown instances", unknown))
	}
	return fmt.Errorf("%s may have the old data. If etcd starts there again, the old cluster continues next to the restored one, and both accept writes. "+
		"If these instances cannot return, terminate them: aws ec2 terminate-instances --instance-ids ID. "+
		"If you want to keep them, run this on each of them: %s. Then repeat this command with --others-stopped",
		strings.Join(left, ", "), r.disableCommands())
}

// stopCommand returns the command that stops etcd, and also the agent if there is one.
func (r *Restore) stopCommand() string {
	if r.Managed {
		return shell.Command("systemctl stop quorumd", r.cfg.Etcd.Unit)
	}
	return shell.Command("systemctl stop", r.cfg.Etcd.Unit)
}

// disableCommands returns the commands that stop etcd and the agent on another node, and prevent
// etcd from starting with its old data. Without the file etcd-allowed, the guard refuses to start
// etcd. systemd cannot disable etcd's unit if a generator has written it, as on Fedora CoreOS.
func (r *Restore) disableCommands() string {
	if !r.Managed {
		return shell.Command("systemctl disable --now", r.cfg.Etcd.Unit)
	}
	return shell.Command("systemctl disable --now quorumd; systemctl stop", r.cfg.Etcd.Unit) + "; " + shell.Command("rm", filepath.Join(r.cfg.StateDir, "etcd-allowed"))
}

// mayHaveData reports whether an instance may have etcd data. The result is false only if its own
// agent responds and reports that there is no data. address is empty if EC2 has not shown it.
func mayHaveData(ctx context.Context, agents peer.Reader, id model.InstanceID, address string) bool {
	if address == "" {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	p, err := agents.Peer(ctx, address)
	return err != nil || p.Instance != id || p.HasData
}
