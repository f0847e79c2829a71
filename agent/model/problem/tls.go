package problem

import "github.com/quorumd/quorumd/agent/model/say"

// These describe how far a cluster has come. They are the first value of the warnings below.
const (
	AcceptsPlainText say.Phrase = "plain text still works on {count} of {count2} members"
	StillHasTLS      say.Phrase = "TLS is still on for {count} of {count2} members"
)

// TLS is being turned on or off.
var (
	TLSUnfinished = warning("TLSUnfinished", Lasting, tlsUnfinished, "{text}",
		decide("Move each client to TLS, and then set etcd.tls to required on all nodes. For the steps, run", "quorumd docs tls turn-on-tls")).
		explained("TLS is being turned on or off with `etcd.tls`. While one member accepts plain text, each machine that reaches it needs no certificate. The warning ends when each member refuses plain text, or is back without TLS.",
			"Run `quorumd status`, which names the next step. `quorumd docs tls turn-on-tls` has all steps, and the way back.")
	RoundPending = TLSUnfinished.or("{text}", decide("To continue, run", "quorumd restart --all"))
	RoundRuns    = TLSUnfinished.or("{text}[; {text2}]", decide("To watch the agents restart one member at a time, run", "quorumd restart --all"))
	RoundByHand  = TLSUnfinished.or("{text}", decide("Give etcd's unit on {node} the settings that the status prints there. For the steps, run", "quorumd docs tls turn-on-tls"))
	RoundBlocked = TLSUnfinished.or("the change of TLS waits[: {text}]", decide("Give each node the same etcd.tls and valid certificates, and restart its agent. For the steps, run", "quorumd docs tls turn-on-tls"))
	RoundUnknown = TLSUnfinished.or("{text}[; {text2}]", decide("Continue when all agents and members run. For the steps, run", "quorumd docs tls turn-on-tls"))
)

const lostTLSHelp = explain + "TLSLost"

// A member that has refused plain text has a plain listener again. StaysClosed gets its URL.
var (
	TLSLost = warning("TLSLost", Fails|Pages|Outage|Lasting, "a-member-has-lost-its-tls", "etcd on {this node} accepts plain text again, so it is open to clients without a certificate",
		decide("Put the newest files back on {this node}. If its etcd still runs then, restart it. For details, run", lostTLSHelp)).
		explained("This member has served with TLS only, but an old file has given its unit an `http` listener again. The guard and the agent refuse that start. If etcd has started without the guard, the agent stops it, even if the cluster needs its vote.",
			"Put the newest files back on that node, and run `systemctl daemon-reload`. If `quorumd.yaml` was old, restart the agent. It then starts etcd. Change nothing on the other nodes.")
	StaysClosed = TLSLost.or("etcd on {this node} does not start, because its unit would accept plain text again[ ({text})]",
		decide("Put the newest settings back into etcd's unit on {this node}. For details, run", lostTLSHelp))
)
