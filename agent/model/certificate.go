package model

import "time"

// ExpiresSoon is the remaining time at which the agent begins to warn about a long-lived certificate, see [Certificate.IsDue].
// Automatic renewal happens earlier, so a warning means that the renewal has failed.
const ExpiresSoon = 7 * 24 * time.Hour

// CAExpiresSoon is like ExpiresSoon for the CA with which the agents issue certificates. It is long, because
// each application needs a new certificate and a restart in this time.
const CAExpiresSoon = 365 * 24 * time.Hour

// Certificate is the state of one of this node's certificate files, or of a certificate that its etcd presents.
type Certificate struct {
	// File is the path of the file. For a certificate that only etcd's own unit names, File is the URL
	// at which etcd presents it, and Setting is etcd's variable for the file.
	File, Setting string
	// NotAfter is the first end in the chain in use, or zero if none is in use. Lifetime is that of the certificate
	// which ends then, and EndsWith is its name if it is a CA of the file's certificate.
	NotAfter time.Time
	Lifetime time.Duration
	EndsWith string
	// Refused is why the other side refuses the certificate, unless it has expired. It completes "the certificate".
	Refused string
	// Problem is why the file cannot be used, or empty if it is in use.
	Problem string
	// Renewal explains why the certificate was not renewed in time. It is empty if no renewal is
	// overdue, or if the agent does not issue this certificate.
	Renewal string
	// Rejected describes a certificate that is not valid for its host. It can be that of another
	// node, and the fields above are then empty. OnlyIfJoined reports whether it is a file of this node
	// that lacks only the node's address, which an adopted member does not need.
	Rejected     string
	OnlyIfJoined bool
	// Host has presented the rejected certificate, and Flaw is the part of Rejected that describes it. Early means that
	// it is not valid yet, and UnknownCA that no accepted CA has issued it.
	Host, Flaw       string
	Early, UnknownCA bool
	// OtherCA reports whether the rejected certificate shows that the nodes have different files in
	// certificates.ca.
	OtherCA bool
	// Issues reports whether this is the CA file of a node whose agent issues the certificates. OldCA is
	// set while a member can accept a replaced CA, and StoredCA while only the CA's store still has one.
	// Both describe what is left to do.
	Issues          bool
	OldCA, StoredCA string
	// Ancestor names a CA in that file which has only signed the one that issues.
	Ancestor string
	// OwnersCA reports whether this is a CA file of an etcd with an owner, and NotLoaded whether it has a CA that
	// is newer than etcd's process.
	OwnersCA, NotLoaded bool
	// OfAPIServer reports whether Kubernetes' API server uses the certificate for etcd. etcd and the agent do not need it.
	OfAPIServer bool
	// OfGateway reports whether only etcd's HTTP gateway uses it.
	OfGateway bool
}

// NotIssued reports whether the agent has failed to create a file that etcd does not use yet.
func (c Certificate) NotIssued() bool { return c.Renewal != "" && c.NotAfter.IsZero() }

// HasExpired is false for a file that has never been valid.
func (c Certificate) HasExpired(now time.Time) bool {
	return !c.NotAfter.IsZero() && now.After(c.NotAfter)
}

// IsDue reports whether less than soon is left, and less than a quarter of the lifetime. Programs usually renew
// a certificate when a third is left.
func (c Certificate) IsDue(now time.Time, soon time.Duration) bool {
	if c.Lifetime > 0 {
		soon = min(soon, c.Lifetime/4)
	}
	return c.NotAfter.Sub(now) < soon
}

// WhyUnusable returns why a process that starts now gets no connection with this file, or "".
func (c Certificate) WhyUnusable(now time.Time) string {
	subject := "the certificate " + c.File + " "
	switch {
	case c.Problem != "":
		return subject + "cannot be used (" + c.Problem + ")"
	case c.Refused != "":
		return subject + c.Refused
	case c.HasExpired(now):
		return subject + "expired on " + c.NotAfter.UTC().Format(time.DateTime)
	}
	return ""
}
