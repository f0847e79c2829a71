package problem

import "github.com/quorumd/quorumd/agent/internal/say"

const isSlow = "etcd on {node} is slow[ (requests take {duration} or more)]"

// etcd is slow for its clients.
var (
	EtcdSlow = warning("EtcdSlow", Lasting, slowEtcd, isSlow+"[, although no load has risen]",
		decide("The cause is unknown. Check the processors of {node}. To see its clients, run on {node}", top)).
		explained("A member has needed at least 50 ms for a request for a minute, besides the network's round trips, while clients ask much more of it than usual. Without such a load, the limit is 250 ms for 90 seconds.", "Run `quorumd top` on the node that `quorumd status` names. It shows the busiest clients, the keys that they write, and their leases. Stop or slow that client. If the load is wanted, give etcd faster machines (docs/runbook.md, etcd is slow).")
	LoadRisen = situation("LoadRisen", "EtcdSlow", slowEtcd, isSlow+": {text}", decide("Stop or slow the client that causes this load. To find it, run on {name}", top))

	LagsInApplying = MemberLagging.or("etcd on {node} has received the writes, but applies them about {duration} late",
		decide("The network is not the cause. Check the disk and the processors of {node}. To see who writes, run on {node}", top))
)

// The words for each model.LoadKind, with its present and its usual value.
const (
	ManyLeases       say.Phrase = "{name} leases a second begin or end" + usually
	ManyWatches      say.Phrase = "clients have {name} watches" + usually
	ManyLogins       say.Phrase = "clients log in {name} times a second" + usually
	ManyWrites       say.Phrase = "clients write {name} keys a second" + usually
	ManyBytesWritten say.Phrase = "clients send {name} a second" + usually
	ManyBytesRead    say.Phrase = "clients read {name} a second" + usually
	ManyReads        say.Phrase = "clients read {name} times a second" + usually

	usually = "[ (usually {name2})]"
)
