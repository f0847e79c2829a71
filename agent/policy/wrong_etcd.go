package policy

// WrongStart describes an etcd that the agent has started, and that then ran as another member or
// in another cluster than expected. While the record has a WrongStart, etcd must not start.
type WrongStart struct {
	// Member and Cluster are the ids that this etcd had.
	Member  MemberID
	Cluster ClusterID
	// Stopped reports whether the agent has stopped this etcd. An etcd that runs later was started by
	// an operator, so the agent does not stop it.
	Stopped bool
}
