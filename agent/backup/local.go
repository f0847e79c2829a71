package backup

import (
	"context"

	"github.com/quorumd/quorumd/agent/host/reserve"
)

// Local reports whether the store is known to be a directory on a disk of this machine.
func (s *Store) Local(ctx context.Context) bool {
	d, ok := s.files.(directory)
	if !ok {
		return false
	}
	var local bool
	err := d.do(ctx, func() (err error) { local, err = reserve.IsLocal(d.root); return err })
	return err == nil && local // after an error, the call possibly still runs
}
