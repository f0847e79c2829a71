package assemble

import "github.com/quorumd/quorumd/agent/restore"

// Restore has moved.
//
// Deprecated: Use [restore.Restore].
type Restore = restore.Restore

// RestoreOptions has moved.
//
// Deprecated: Use [restore.Options].
type RestoreOptions = restore.Options
