package model

import "time"

// Observation is what the agent last read from one source. This is one [Fact] or several.
type Observation interface {
	// Since reports whether all known facts were observed at t or later.
	Since(t time.Time) bool
	// Stamp sets the time of all known facts to t, because the same values were observed again.
	Stamp(t time.Time)
	// Forget makes the facts unknown.
	Forget()
}

// Observed returns the facts of one source. Every source must have a case here.
func (v *View) Observed(s Source) Observation {
	switch s {
	case SourceGroup:
		return &v.Group
	case SourceUnit:
		return &v.Unit
	case SourceData:
		return &v.Data
	case SourceMembers:
		return &v.Members
	case SourceHealth: // without LocalHealth, which the agent reads only while etcd runs here
		return facts[MemberID, Health](v.Health)
	case SourceLock:
		return &v.Lock
	case SourceTarget:
		return &v.Lifecycle
	case SourceSpot:
		return &v.Spot
	case SourceInstances:
		return &v.Instances
	case SourcePeers:
		return facts[InstanceID, Peer](v.Peers)
	case SourceRebootSignals:
		return facts[RebootSource, RebootSignal](v.RebootSignals)
	case SourceLogin:
		return &v.Login
	case SourceUnits:
		return &v.InactiveUnits
	case SourceVersions:
		return versions{&v.EtcdVersion, &v.ClusterVersion}
	case SourceLocalEtcd:
		return &v.LocalEtcd
	case SourceCertificates:
		return &v.Certificates
	case SourceRebooters:
		return &v.Rebooters
	case SourceLinks:
		return &v.Links
	case SourceTagged:
		return &v.Tagged
	case SourceStore:
		return &v.Store
	case SourceRegion:
		return &v.Region
	}
	return facts[Source, struct{}](nil)
}

// Since implements [Observation].
func (f *Fact[T]) Since(t time.Time) bool { return !f.Known() || !f.At.Before(t) }

// Stamp implements [Observation].
func (f *Fact[T]) Stamp(t time.Time) {
	if f.Known() {
		f.At = t
	}
}

// Forget implements [Observation].
func (f *Fact[T]) Forget() { *f = Fact[T]{} }

// facts is a map of facts that come from the same source.
type facts[K comparable, T any] map[K]Fact[T]

func (all facts[K, T]) Since(t time.Time) bool {
	for _, f := range all {
		if !f.Since(t) {
			return false
		}
	}
	return true
}

func (all facts[K, T]) Stamp(t time.Time) {
	for k, f := range all {
		f.Stamp(t)
		all[k] = f
	}
}

func (all facts[K, T]) Forget() {
	for k := range all {
		all[k] = Fact[T]{}
	}
}

// versions has the etcd version of this node and the version of the cluster.
type versions [2]*Fact[string]

func (v versions) Since(t time.Time) bool { return v[0].Since(t) && v[1].Since(t) }
func (v versions) Stamp(t time.Time)      { v[0].Stamp(t); v[1].Stamp(t) }
func (v versions) Forget()                { v[0].Forget(); v[1].Forget() }
