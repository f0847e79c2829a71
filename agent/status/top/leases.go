package top

import (
	"cmp"
	"fmt"
	"maps"
	"math/bits"
	"slices"

	"github.com/quorumd/quorumd/agent/etcd/peek"
)

// leasePrefixes limits the prefixes of one group of leases.
const leasePrefixes = 512

// leases groups the leases by their TTL, because one application usually gives all its leases about the same.
type leases struct {
	prefix string
	// known has the leases up to the limit. unknown counts the others.
	known   map[int64]lease
	limit   int
	unknown int64
	// keys has the live keys of each group.
	keys map[int]*prefixes
}

type lease struct{ id, ttl, keys int64 }

// group is the same for TTLs within a factor of two, and 0 for a lease that is not known.
func (l lease) group() int { return bits.Len64(uint64(l.ttl)) }

func decodeLease(_ []byte, stored peek.Span) lease {
	all, _ := stored.Fields()
	return lease{id: all[peek.FieldID], ttl: all[peek.FieldTTL]}
}

func (l *leases) add(one lease) {
	if len(l.known) < l.limit {
		l.known[one.id] = one
	} else {
		l.unknown++
	}
}

// addKey counts a live key that has a lease.
func (l *leases) addKey(w write) {
	one, known := l.known[w.lease]
	if one.keys++; known {
		l.known[w.lease] = one
	}
	if l.keys[one.group()] == nil {
		l.keys[one.group()] = newPrefixes(l.prefix, byCount, leasePrefixes)
	}
	l.keys[one.group()].add(w)
}

func (l *leases) result() Leases {
	var all Leases
	var largest lease
	groups := map[int]LeaseGroup{}
	for _, one := range l.known {
		if l.prefix != "" && one.keys == 0 {
			continue
		}
		g := groups[one.group()]
		g.MinTTL, g.MaxTTL = min(cmp.Or(g.MinTTL, one.ttl), one.ttl), max(g.MaxTTL, one.ttl)
		if g.Leases++; one.keys == 0 {
			g.WithoutKeys++
		}
		groups[one.group()] = g
		if cmp.Or(cmp.Compare(one.keys, largest.keys), cmp.Compare(largest.id, one.id)) > 0 {
			largest = one
		}
	}
	if l.unknown > 0 && l.prefix == "" {
		g := groups[0]
		g.Leases += l.unknown
		groups[0] = g
	}
	for group, keys := range l.keys {
		g := groups[group]
		g.Keys = keys.root.Count
		if rows := keys.table(Rows).Rows; len(rows) > 0 {
			g.Most = &rows[0]
		}
		groups[group] = g
	}
	if largest.keys > 0 {
		all.Largest = &LargestLease{fmt.Sprintf("%016x", largest.id), largest.ttl, largest.keys}
	}
	sorted := slices.SortedFunc(maps.Values(groups), func(a, b LeaseGroup) int {
		return cmp.Or(cmp.Compare(b.Leases+b.Keys, a.Leases+a.Keys), cmp.Compare(a.MinTTL, b.MinTTL))
	})
	all.Rows = append([]LeaseGroup{}, sorted[:min(Rows, len(sorted))]...)
	for i, g := range sorted {
		if all.LeaseCount = all.plus(g.LeaseCount); i >= Rows {
			all.Other = all.Other.plus(g.LeaseCount)
		}
	}
	return all
}
