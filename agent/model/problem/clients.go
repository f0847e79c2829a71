package problem

import "github.com/quorumd/quorumd/agent/model/say"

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

// etcd is well, but a client harms itself or the data.
var (
	RequestsRefused = warning("RequestsRefused", Lasting, refusing, refuses+"requests that lack a login, are too large, or are otherwise invalid"+forSome,
		findClient("Read the client's own error. If authentication is on, check its login first")).
		explained("For a minute, a member has kept refusing requests for the same fault of their client: they lack a login or a permission, are too large or otherwise invalid, or need a revision or a lease that etcd does not have.", "Read the errors of your applications, because etcd counts several errors as one. `quorumd top` on that node shows its clients (docs/runbook.md, etcd refuses a client).")
	RefusedCompacted = RequestsRefused.or(refuses+"reads of revisions that are compacted, or do not exist yet"+forSome+"[; it has only the last {count}]",
		findClient("Correct the client that reads. If its error says 'compacted', you can also keep more history"))
	RefusedDenied = RequestsRefused.or(refuses+"requests that lack a permission or the right password"+forSome, correctClient)
	RefusedLease  = RequestsRefused.or(refuses+"writes with a lease that has ended, or never existed"+forSome, correctClient)
	correctClient = findClient("Correct the client")

	KeysDeleted = warning("KeysDeleted", Lasting, deleted, "a client has deleted {count} of {count2} keys at once[, about {duration} ago]",
		stepsIn("If that was a mistake, stop the client, and write the keys back", "KeysDeleted")).
		explained("A few requests have deleted at least half of all keys, as a deletion of a prefix does. The warning ends when the keys are back, or after half an hour.", "If that was wanted, do nothing. Otherwise run `quorumd backup deletions`, which shows who has deleted what, and prints the command that writes the keys back. Without continuous backups, `quorumd backup undelete --latest --match PATTERN` writes them back from the newest snapshot (docs/runbook.md, Keys were deleted).")
)

// InLog has the step that replaces that of a refusal while etcd also logs the refused requests.
var InLog = map[*Step]*Step{}

func findClient(do say.Phrase) *Step {
	s := decide(do+". To see the clients, run on {node}", top)
	InLog[s] = decide(do+". To see etcd's line with the user and the key, run on {node}", doctor)
	return s
}

const (
	refuses = "etcd on {node} keeps refusing "
	forSome = "[ (for about {duration})]"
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
