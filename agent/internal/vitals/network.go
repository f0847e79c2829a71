package vitals

import (
	"cmp"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

const (
	// pathsKept is long, because an idle agent sends only one packet to each agent every 2 seconds.
	pathsKept = 2 * time.Minute
	// minPackets is the least number of packets from which the signs of a path are known.
	minPackets = 20
	// chanceLosses is what a node that has died costs, until the connection to it is closed.
	chanceLosses = 3
)

// network has the recent totals of the connections to the other agents.
type network struct{ totals window[map[string]Path] }

func (h *network) add(s Sample) model.NetworkSigns {
	out := model.NetworkSigns{LosesLarge: s.LosesLarge}
	if len(s.Paths) == 0 {
		h.totals = nil
		return out
	}
	h.totals.add(s.At, s.Paths)
	h.totals.keep(s.At, pathsKept)
	for address, is := range s.Paths {
		was := h.totals[0].value[address]
		if is.Sent < was.Sent+minPackets || is.Resent < was.Resent {
			continue
		}
		loss := 0.0
		if resent := is.Resent - was.Resent; resent > chanceLosses {
			loss = min(1, float64(resent)/float64(is.Sent-was.Sent))
		}
		out.Loss, out.RoundTrip = least(out.Loss, loss), least(out.RoundTrip, is.RoundTrip)
	}
	return out
}

func least[T cmp.Ordered](s model.Sign[T], value T) model.Sign[T] {
	if s.Known {
		value = min(value, s.Value)
	}
	return model.Measured(value)
}
