package explain

import (
	"regexp"
	"slices"
)

// ownersStep matches a step that needs etcd's unit, or that lets the agents change the members.
var ownersStep = regexp.MustCompile(`etcd-member|etcd's unit|quorumd (restart|rejoin|restore|remove|recover|bootstrap|force-election)`)

// WithOwner returns the entries for a node whose etcd has an owner. It replaces the whole advice that has such
// a step, because the other steps can depend on it.
func WithOwner(entries []Entry) []Entry {
	entries = slices.Clone(entries)
	for i, e := range entries {
		if e.Name == "CertificateExpiring" {
			entries[i].Do = "With kubeadm, run `kubeadm certs renew all`, and restart the static pods (docs/kubernetes.md, Restart etcd, or renew its certificates). Otherwise: " + e.Do
		}
		if e.Name != hasOwner && ownersStep.MatchString(e.Do) {
			entries[i].Do = "Run `quorumd status`, which names the next step. Another program owns etcd on this node, so use it to restart etcd, " +
				"to replace a member, or to restore a backup: `quorumd explain " + hasOwner + "` has the steps."
		}
	}
	return entries
}

const hasOwner = "EtcdHasOwner"
