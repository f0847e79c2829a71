package main

import (
	"fmt"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/peer"
)

// newestBackup prints the age of the newest backup, unless backups are off. On a node without a
// cluster, the headline describes the backup instead.
func (u *ui) newestBackup(s peer.Status) {
	b := s.Backups
	age := func(seconds float64) string {
		return ageOf(time.Now().Add(-time.Duration((seconds + s.AgeSeconds) * float64(time.Second))))
	}
	switch {
	case b == nil || b.Newest == nil && (b.Role == model.BackupsOff || s.Members == nil):
	case b.Newest == nil:
		fmt.Fprintln(u.out, "newest backup: not known yet")
	case b.Newest.AgeSeconds-b.Newest.CurrentSeconds < 30:
		fmt.Fprintf(u.out, "newest backup: %s old\n", age(b.Newest.AgeSeconds))
	default:
		fmt.Fprintf(u.out, "newest backup: %s old; it still had all data %s ago\n", age(b.Newest.AgeSeconds), age(b.Newest.CurrentSeconds))
	}
}
