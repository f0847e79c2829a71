package restorerules

import "strings"

// maxLeaseGroups limits the lines about keys with leases.
const maxLeaseGroups = 10

// ListLeases says what happens to the keys with leases, which must be sorted. dropAll is the operator's decision.
func (v *Verdict) ListLeases(kept, ended []string, dropAll bool) {
	v.listKeys("These keys return with their leases, each for its whole TTL. To drop them, add --drop-leases:", kept)
	if dropAll {
		v.listKeys("All leases are dropped, with these keys:", ended)
	} else {
		v.listKeys("These keys do not return, because their holders have lost them since, or can have. To keep them, add --keep-leases:", ended)
	}
}

// listKeys groups keys by the first two parts of their names, so that thousands of Kubernetes' events do not hide one lock.
func (v *Verdict) listKeys(heading string, keys []string) {
	if len(keys) > 0 {
		v.note("%s", heading)
	}
	for groups := 0; len(keys) > 0; groups++ {
		if groups == maxLeaseGroups {
			v.note("  and %d more", len(keys))
			return
		}
		group, n := leaseGroup(keys[0]), 1
		for n < len(keys) && leaseGroup(keys[n]) == group {
			n++
		}
		if n == 1 {
			v.note("  %.200q", keys[0])
		} else {
			v.note("  %.200q, and %d more below %.200q", keys[0], n-1, group)
		}
		keys = keys[n:]
	}
}

// leaseGroup returns a key up to its third slash, or else up to its last one. A key without a slash is its own group.
func leaseGroup(key string) string {
	parts := strings.SplitAfterN(key, "/", 4)
	return strings.Join(parts[:max(1, len(parts)-1)], "")
}
