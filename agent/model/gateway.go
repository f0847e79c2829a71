package model

// Gateway describes what the HTTP gateway of this node's member does with a request that has no login.
type Gateway struct {
	State GatewayState
	// Cause is why the state is [GatewayUntried].
	Cause string
	// Setup has the steps that an operator must take before a restart of etcd closes the gateway. It is empty
	// if the restart is enough.
	Setup string
}

// GatewayState is the result of a try.
type GatewayState int

// The states. The zero value means that the state is unknown.
const (
	// GatewayUnaffected means that authentication is off, or that no gateway takes a user from a certificate.
	GatewayUnaffected GatewayState = iota + 1
	// GatewayClosed means that etcd has found no user for a request without a login.
	GatewayClosed
	// GatewayOpen means that etcd has taken such a request for one of its users.
	GatewayOpen
	// GatewayNoCertificate means that the agent has no certificate that the gateway accepts.
	GatewayNoCertificate
	// GatewayUntried means that the tries fail for another reason.
	GatewayUntried
)

// MayBeOpen reports whether authentication is on, and no try has shown that the gateway needs a login.
func (s GatewayState) MayBeOpen() bool {
	return s == GatewayOpen || s == GatewayNoCertificate || s == GatewayUntried
}
