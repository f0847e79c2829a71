package model

import "slices"

// ChooseEncryption is the remedy for [BackupKeys.NeedsChoice].
const ChooseEncryption = "turn encryption on (quorumd docs backups encrypt-the-backups), or set backup.allow_plain_text"

// BackupKeys is what an agent knows about the encryption of backups. It has only public keys.
type BackupKeys struct {
	// Encrypts reports whether the agent is configured to encrypt.
	Encrypts bool `json:"encrypts"`
	// NeedsChoice reports whether it uploads nothing, because its store is new and remote, and would get plain text.
	NeedsChoice bool `json:"needs_choice,omitempty"`
	// Has are the keys with which it can decrypt, and Err is why it cannot read them. Both are empty before it has tried.
	Has []string `json:"has,omitempty"`
	Err string   `json:"error,omitempty"`
	// Uploads are the recipients of its next upload.
	Uploads []string `json:"uploads,omitempty"`
	// Newest are those of the newest snapshot, while this agent makes the backups.
	Newest []string `json:"newest,omitempty"`
}

// Lacks returns a key that this agent needs for the backups that an agent reports, or "" if it can decrypt them.
func (k BackupKeys) Lacks(reported BackupKeys) string {
	for _, recipients := range [][]string{reported.Uploads, reported.Newest} {
		if len(recipients) > 0 && !slices.ContainsFunc(k.Has, func(key string) bool { return slices.Contains(recipients, key) }) {
			return recipients[0]
		}
	}
	return ""
}

// KeyMissing is the error and the [Result] of a [BuildSuccessor] that cannot decrypt its backup.
type KeyMissing struct{ Why string }

func (k KeyMissing) Error() string { return k.Why }

// Text implements [Result].
func (KeyMissing) Text() string { return "" }
