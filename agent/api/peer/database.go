package peer

import (
	"math"

	"github.com/quorumd/quorumd/agent/model"
)

// Database has the largest file of all members, and their lowest quota. The values are in bytes.
type Database struct {
	Size  int64 `json:"size"`
	InUse int64 `json:"in_use"`
	// Quota is 0 if it is unknown, or turned off.
	Quota int64 `json:"quota,omitempty"`
}

func fromDatabase(v model.View) *Database {
	var d Database
	for _, m := range v.Members.Value.Members {
		h := v.Health[m.ID].Value
		if h.DBSize > d.Size {
			d.Size, d.InUse = h.DBSize, h.DBInUse
		}
		if h.Quota > 0 && h.Quota < math.MaxInt64 && (d.Quota == 0 || h.Quota < d.Quota) {
			d.Quota = h.Quota
		}
	}
	if d.Size == 0 {
		return nil
	}
	return &d
}
