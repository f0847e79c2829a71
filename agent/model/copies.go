package model

// SaveCopy keeps one backup of a member whose data is disputed.
type SaveCopy struct {
	Member MemberID
	// Dispute is the order of the member's finding in the record. It stays the same until the dispute ends.
	Dispute uint64
}

func (SaveCopy) task() {}

// SavedCopy is the result of the last attempt of a [SaveCopy].
type SavedCopy struct {
	Of          SaveCopy
	Backup, Err string
}

// CopyReport says whether the data of a disputed voter has its backup.
type CopyReport struct {
	Member   MemberID   `json:"member"`
	Instance InstanceID `json:"instance,omitempty"`
	// Backup is the name in the store of that node, or empty.
	Backup string `json:"backup,omitempty"`
	// Err is why the agent has not saved the copy. While it does that, Backup and Err are empty.
	Err string `json:"error,omitempty"`
}
