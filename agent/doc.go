// Package agent has no code, only this map of quorumd. The agent observes facts, pure rules choose
// one action, and the loop runs it. A folder imports only the folders above it. The comment of each
// package says more, and test/doc.go has the tests.
//
//	agent/model     what an agent can know, do and say; pure
//	                  problem: the words of each warning and situation   explain: those of each reason
//	                  waits: how long the rules wait   vitals   say   warn   shell   nearest
//	agent/rules     each decision, and the gate that checks each action; pure
//	                  join  leave  lock  reboot  restart  defrag  verify  election  recovery  maintain
//	                  know: what follows from the facts   fence, witness: which cluster may run
//	                  diagnosis: the status and the warnings   backuprules   restorerules
//	agent/host      this machine: whether it must reboot, and the scripts around a reboot
//	                  record: state_dir   static: a list of machines   reserve: etcd's disk space
//	agent/config    the keys of quorumd.yaml, with their defaults and limits
//	lifecycle       AWS: hooks, groups, tags, DNS and instance metadata
//	units           systemd and logind, and the units that we ship   units/rebooters: other programs that reboot
//	agent/tls       certs reads certificates, issuer issues them, and cachange replaces the CA
//	agent/etcd      etcd's API with the lock; its users: grants; its files: datadir, peek, defrag and rebuild
//	agent/member    this node's etcd: etcdunit runs it, etcdchange changes it, and sampler watches it
//	                  platform: which node this is, on AWS or in a list   kubeadm   etcdctl
//	agent/backup    the store, in S3 or a directory: upload writes to it, replay and source read it,
//	                  mistakes finds deletions, undelete undoes them, backupkey encrypts, access opens it,
//	                  and tryrestore tests it
//	agent/status    what operators read: doctor, events, top, monitoring (the alerts) and manual
//	agent/api       what the agent serves: the page, peer (agents), control (commands) and fleetlock
//	agent/restore   builds a new cluster from old data: quorumd restore, successor (a recovery),
//	                  and controlplane (next to kubeadm)
//	agent/daemon    connects the parts; loop observes, acts, logs, and has the metrics
//	cloud-config    user data, templates and the IAM policy; its deployment is the directory of quorumd init
//	cmd/quorumd     flags, questions and output: cli is shared; the commands follow the groups of --help:
//	                  look (status, health), backups, maintain (reboot), repair (restore), setup (init)
//	                  and service (agent); root lists them
package agent
