package trouble

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// maxOffset is much more than a clock with a working NTP client is off.
const maxOffset = 2 * time.Second

// clockOf compares a node's clock with this node's.
func clockOf(s *survey, n *node) model.Sign[model.ClockOffset] {
	if n.id == s.View.Self.Instance {
		return model.Measured(model.ClockOffset{})
	}
	if f := s.View.Peers[n.id]; f.Fresh(s.Now, signsCountFor) {
		return f.Value.Clock
	}
	return model.Sign[model.ClockOffset]{}
}

// offset compares a node's clock with the median of all clocks, so that each agent names the same node.
func offset(s *survey, n *node) model.ClockOffset {
	own := clockOf(s, n)
	differs := func(o *node) bool { return (clockOf(s, o).Value.Ahead - own.Value.Ahead).Abs() > maxOffset }
	if !own.Known || s.others(n, differs) == 0 {
		return model.ClockOffset{}
	}
	var all []model.ClockOffset
	for i := range s.nodes {
		if c := clockOf(s, &s.nodes[i]); c.Known {
			all = append(all, c.Value)
		}
	}
	slices.SortFunc(all, func(a, b model.ClockOffset) int { return cmp.Compare(a.Ahead, b.Ahead) })
	median := all[(len(all)-1)/2]
	return model.ClockOffset{Ahead: own.Value.Ahead - median.Ahead, Margin: own.Value.Margin + median.Margin}
}

func wrongClock(s *survey, n *node) string {
	off, direction := offset(s, n), "ahead of"
	if !off.Exceeds(maxOffset) {
		return ""
	}
	if off.Ahead < 0 {
		direction = "behind"
	}
	return fmt.Sprintf("the clock of %s is about %s %s the others", n.name, about(off.Ahead.Abs()), direction)
}

// untilClockIsSet gives the NTP client time after a boot. It corrects a small offset slowly.
func untilClockIsSet(s *survey, n *node) time.Duration {
	if offset(s, n).Exceeds(time.Minute) {
		return 5 * time.Second
	}
	return time.Minute
}

var setClock = explain("Compare the time of {1} with the other nodes, and start its NTP client", model.WarnClockWrong)

func isEarly(rejection string) bool { return strings.HasPrefix(rejection, "is not valid before") }

// earlyCertificate needs no report, because the agents cannot read each other then.
func earlyCertificate(s *survey, n *node) string {
	if !isEarly(rejection(s, n)) {
		return ""
	}
	if s.others(n, reports) < 2 {
		return fmt.Sprintf("the certificate of %s is not valid yet, so either its clock is ahead, or that of %s is behind", n.name, s.View.Self.Instance)
	}
	return "the certificate of " + n.name + " is not valid yet, so the clock that has issued it is ahead of the others"
}

var compareClocks = explain("Compare the time of {1} with the other nodes, and correct the wrong clock", model.WarnClockWrong)
