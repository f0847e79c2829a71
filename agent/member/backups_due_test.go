package member

import "github.com/quorumd/quorumd/agent/internal/backuprules"

// isDue is the rule that Backups asks, for TestDue.
var isDue = backuprules.IsDue
