package model

// Users identifies the state of etcd's users, roles and passwords. A change of them does not raise the
// revision of the keys. The zero value means that the state is unknown.
type Users struct {
	// Revision is etcd's auth revision. It begins at 1.
	Revision uint64
	// Enabled reports whether authentication is on. Turning it on does not raise Revision.
	Enabled bool
}

// Same reports whether both states are known and equal.
func (u Users) Same(o Users) bool { return u.Revision != 0 && u == o }
