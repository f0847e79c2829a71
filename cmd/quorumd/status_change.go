package main

import (
	"fmt"
	"strings"

	"github.com/quorumd/quorumd/agent/model"
)

// memberVersion returns the version that a member has reported.
func (report) memberVersion(n nodeRow) string {
	if n.member.Health == nil {
		return ""
	}
	return n.member.Health.Version
}

// printPending prints what waits for a restart of etcd, with one line for all nodes that have the same change.
func (u *ui) printPending(r report) {
	var changes []string
	nodes := map[string][]string{}
	for _, n := range r.nodes() {
		s := r.status(n.id)
		if !n.isMember || s == nil || s.Etcd.Change == nil {
			continue
		}
		change := strings.Join(s.Etcd.Change.Pending, ", ")
		if change != "" && nodes[change] == nil {
			changes = append(changes, change)
		}
		nodes[change] = append(nodes[change], n.id)
	}
	for i, change := range changes {
		next := ""
		if i == len(changes)-1 && r.Cluster.Do == "" { // otherwise that advice comes first
			next = "; to apply it, run: " + model.RestartCommand
		}
		fmt.Fprintf(u.out, "pending on %s: %s%s\n", clean(strings.Join(nodes[change], ", ")), clean(change), next)
	}
}
