package model

import (
	"cmp"
	"slices"
)

// DataState is what comparisons have shown about one member's data.
type DataState string

// The states. They are in the status and in record.json, so they must not change.
const (
	// DataUnknown means that no comparison has shown the data to be right or wrong.
	DataUnknown DataState = "unknown"
	// DataEqual means that a majority of all voters had this data.
	DataEqual DataState = "equal"
	// DataDisputed means that another voter had different data, and no majority decided.
	DataDisputed DataState = "disputed"
	// DataWrong means that a majority of all voters had different data.
	DataWrong DataState = "wrong"
)

// DataStates returns all states. Of two findings of the same age, the later state counts.
func DataStates() []DataState { return []DataState{DataUnknown, DataEqual, DataDisputed, DataWrong} }

// Differs reports whether the data is known to differ from that of another member.
func (s DataState) Differs() bool { return s == DataDisputed || s == DataWrong }

// Finding is the newest result for one member. It stays until a later comparison has a result for
// that member, even if the voters that decided have left since then.
type Finding struct {
	Member MemberID  `json:"member"`
	State  DataState `json:"state"`
	// Order is higher for a later finding. It is at least the raft index of the comparison, so the
	// agents agree on it without a clock.
	Order uint64 `json:"order"`
	// Copied is set in a dispute in which most voters had equal data, but possibly as copies of one database.
	Copied bool `json:"copied,omitempty"`
}

// rank orders two findings of the same age.
func (f Finding) rank() int {
	n := 2 * slices.Index(DataStates(), f.State)
	if f.Copied {
		n++
	}
	return n
}

// Findings has at most one finding for each member, sorted by member id. Its methods never change it.
type Findings []Finding

// Of returns the finding for a member.
func (all Findings) Of(id MemberID) Finding {
	for _, f := range all {
		if f.Member == id {
			return f
		}
	}
	return Finding{Member: id, State: DataUnknown}
}

// In returns the members whose data has a state.
func (all Findings) In(s DataState) (ids []MemberID) {
	for _, f := range all {
		if f.State == s {
			ids = append(ids, f.Member)
		}
	}
	return ids
}

// AnyDiffers reports whether the data of any member is known to differ.
func (all Findings) AnyDiffers() bool {
	return slices.ContainsFunc(all, func(f Finding) bool { return f.State.Differs() })
}

// AnyCopied reports whether a finding has [Finding.Copied].
func (all Findings) AnyCopied() bool {
	return slices.ContainsFunc(all, func(f Finding) bool { return f.Copied })
}

// Differing returns the findings about those of the given voters whose data differs. A dispute ends when
// only one of its members is left, unless a later majority has missed that member. The other side of the
// dispute can belong to this majority.
func (all Findings) Differing(voters []MemberID) Findings {
	differing := all.Only(func(f Finding) bool { return f.State.Differs() && slices.Contains(voters, f.Member) })
	if disputed := differing.In(DataDisputed); len(disputed) == 1 && !all.decidedWithout(disputed[0]) {
		return differing.Only(func(f Finding) bool { return f.State != DataDisputed })
	}
	return differing
}

// decidedWithout reports whether a majority has agreed since the last finding about a member.
func (all Findings) decidedWithout(id MemberID) bool {
	last := all.Of(id).Order
	return slices.ContainsFunc(all, func(f Finding) bool { return f.State == DataEqual && f.Order > last })
}

// Confirms reports whether a member belonged to a majority that found the data of another one wrong.
// That explains a CORRUPT alarm, whichever member the alarm names.
func (all Findings) Confirms(id MemberID) bool {
	own := all.Of(id)
	return own.State == DataEqual && slices.ContainsFunc(all, func(f Finding) bool { return f.State == DataWrong && f.Order == own.Order })
}

// Merge returns the later finding for each member. The result does not depend on the order of merges.
func (all Findings) Merge(others Findings) Findings {
	for _, f := range others {
		old := all.Of(f.Member)
		if cmp.Or(cmp.Compare(f.Order, old.Order), f.rank()-old.rank()) <= 0 {
			continue
		}
		all = append(all.Only(func(o Finding) bool { return o.Member != f.Member }), f)
		slices.SortFunc(all, func(a, b Finding) int { return cmp.Compare(a.Member, b.Member) })
	}
	return all
}

// Only returns a copy with the findings for which keep returns true. It is nil if there are none.
func (all Findings) Only(keep func(Finding) bool) (out Findings) {
	for _, f := range all {
		if keep(f) {
			out = append(out, f)
		}
	}
	return out
}
