package peer

import (
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/model"
)

// ForPage returns the status for the port of the status page, which has no authentication. It lacks
// the ids of FleetLock clients, because such an id is enough to release the client's lock. It also
// lacks the machine id, because Zincati derives its id from the machine id.
func (s *Status) ForPage() *Status {
	if s == nil {
		return nil
	}
	out := *s
	out.Machine = ""
	d := &out.Decision
	d.Concerns, d.Outcomes = slices.Clone(d.Concerns), slices.Clone(d.Outcomes)
	for i, v := range d.Concerns {
		d.Concerns[i].Detail = withoutClient(v.Detail)
		if topic, reason := s.Label(model.Concern(v.Concern)); topic != v.Concern || reason != s.Reason(v.Concern) {
			d.Concerns[i].Label = topic + ": " + reason
		}
	}
	for i, o := range d.Outcomes {
		d.Outcomes[i].Detail, d.Outcomes[i].Error = withoutClient(o.Detail), withoutClient(o.Error)
	}
	if s.Lock != nil {
		lock := *s.Lock
		lock.Holders = slices.Clone(lock.Holders)
		for i := range lock.Holders {
			lock.Holders[i].Client = ""
		}
		out.Lock = &lock
	}
	return &out
}

// withoutClient cuts a text before the id of a client. The texts name a client as "client ID", and
// an id can contain spaces.
func withoutClient(text string) string {
	if before, _, found := strings.Cut(text, "client "); found {
		return before + "client ..."
	}
	return text
}
