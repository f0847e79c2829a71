package cachange

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/tls/issuer"
)

// survey is what the last handshakes with all members have shown.
type survey struct {
	// id is the [issuer.Change.ID], and members are the members that this agent knew before the handshakes.
	id      string
	members []model.MemberID
	ca      CA
	// open reports whether a member has accepted an old CA, and not all members have been done since then.
	open bool
	// done reports whether all of these members have been done. They stay so, also while one of them is down.
	done bool
}

func (o *Observer) memberIDs() (ids []model.MemberID) {
	for _, n := range o.Nodes() {
		if n.Member != 0 {
			ids = append(ids, n.Member)
		}
	}
	slices.Sort(ids)
	return ids
}

// lastOf returns the last survey of a CA, or zero.
func (o *Observer) lastOf(id string) survey {
	if s := o.last.Load(); s != nil && s.id == id {
		return *s
	}
	return survey{}
}

// note saves the result of the survey s.
func (o *Observer) note(s survey, ca CA) {
	last := o.lastOf(s.id)
	seen := slices.ContainsFunc(ca.Behind(CADone), func(m CAMember) bool { return m.Stage != CAUnknown })
	wasDone := last.done && slices.Equal(last.members, s.members)
	s.ca, s.done = ca, ca.Reached(CADone) || wasDone && !seen
	s.open = !s.done && (seen || last.open)
	o.last.Store(&s)
}

// Survey connects to all members, unless these members have already shown that they accept only the new CA.
func (o *Observer) Survey(ctx context.Context) {
	change := o.Issuer.Change()
	last := o.lastOf(change.ID())
	isSettled := last.done && !change.AcceptsOld && slices.Equal(last.members, o.memberIDs())
	if !change.IsReplacement || isSettled {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 2*observeEvery)
	defer cancel()
	_, _, _ = o.observe(ctx, change) // after an error, the warning stays, and names the command that shows it
}

// mayAcceptOld reports whether a member can still accept a replaced CA. A store without that CA shows that all
// members had ended it, so a member that cannot be checked then counts only after a sign of the opposite.
func mayAcceptOld(change issuer.Change, last survey) bool {
	return change.AcceptsOld || last.open || len(change.Old) > 0 && !last.done
}

// Warning describes what is left to do while a member can accept a replaced CA. Otherwise it is empty.
func (o *Observer) Warning() string {
	change := o.Issuer.Change()
	last := o.lastOf(change.ID())
	switch {
	case !mayAcceptOld(change, last):
		return ""
	case change.AcceptsOld:
		return "the node still accepts the old CA, which expires on " + change.OldExpires(time.Now()).UTC().Format(time.DateTime) + "; " + beforeEnd(last.ca)
	}
	if last.ca.IsOutdated() {
		return "the node lacks a newer CA that another member has; " + seeStatus
	}
	behind := last.ca.Behind(CADone)
	if len(behind) == 0 {
		return "a member can still accept the old CA; " + seeStatus
	}
	next := seeStatus
	if last.ca.Reached(CAAcceptsOld) {
		next = "to end it, run: quorumd ca finish"
	}
	return "a certificate of the old CA can still connect, because " + behind[0].String() + "; " + next
}

const seeStatus = "to see what is left, run: quorumd ca status"

// beforeEnd returns the next step for a node that has not ended the old CA.
func beforeEnd(ca CA) string {
	if !ca.AcceptsOld {
		return seeStatus // no survey has ended yet
	}
	if behind := ca.Behind(CAAcceptsOld); len(behind) > 0 {
		return behind[0].String() + "; for all members, run: quorumd ca status"
	}
	const shown = 10
	if n := len(ca.Applications); n > shown {
		return fmt.Sprintf("%d applications still have a certificate of it; for their names, run: quorumd ca status", n)
	} else if n > 0 {
		return "these applications still have a certificate of it: " + strings.Join(ca.Applications, ", ") + "; issue new ones, restart the applications, and then run: quorumd ca finish"
	}
	return "when each application has restarted with its new certificate, run: quorumd ca finish"
}

// StoredWarning describes the last step while only this node's store still has a replaced CA. Otherwise it is empty.
func (o *Observer) StoredWarning() string {
	change := o.Issuer.Change()
	if len(change.Old) == 0 || mayAcceptOld(change, o.lastOf(change.ID())) {
		return ""
	}
	const cause = "no member accepts the old CA, but a new node that reaches no other agent would; "
	if o.InFile {
		return cause + "on your own computer, run 'quorumd ca forget " + change.Code() + "' with --dir or --ca, unless you have done so; then give this machine the new file"
	}
	return cause + "on your own computer, run 'quorumd ca forget " + change.Code() + "' with --parameter and --region"
}
