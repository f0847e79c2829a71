package etcdchange

import (
	"context"
	"slices"

	"github.com/quorumd/quorumd/agent/member"
	"github.com/quorumd/quorumd/agent/member/etcdunit"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/tls/certs"
)

// This file saves that the member has served with TLS only, finds out whether it still does, and ends that for a round.

// observeClosed completes c.TLS. serves reports whether the member serves.
func (w *TLSWatch) observeClosed(ctx context.Context, c *model.Change, serves bool) error {
	u, t, v := w.Unit, &c.TLS, w.View()
	savedUnit, closed := u.Store.Closed()
	switch goesBack := u.Config.AllowsPlainText(); {
	case !closed && (goesBack || w.Sets.Client == nil):
		return nil
	case goesBack && t.Runs == model.TLSOnly: // the rules of the rounds judge the next start
		return nil
	case goesBack && hasNothingToKeepClosed(&v):
		return w.reopen()
	}
	unit, err := w.readUnit(ctx)
	if err != nil {
		return err
	}
	plain := etcdunit.PlainListener(unit.next)
	startsClosed := plain == "" && etcdunit.StageOfUnit(unit.next) == model.TLSOnly
	runsAsUnit, runs := c.Runs && len(c.Pending) == 0, t.Runs
	switch {
	case t.Goal != 0, !c.Runs, !closed && !startsClosed:
	case runsAsUnit && startsClosed: // this spares etcd's log the refused connections
		runs = model.TLSOnly
	case w.Sets.Client != nil:
		w.mu.Lock()
		runs, _ = w.readPorts(ctx, unit.run)
		w.mu.Unlock()
	}
	if closed = closed || serves && startsClosed && runs == model.TLSOnly || hasFallenBehind(*t, &v); !closed {
		return nil
	}
	if w.Saves && savedUnit != u.Config.Unit {
		w.saveClosed()
	}
	t.Closed, t.PlainStart = true, plain
	t.Rewrites = u.CanClose(v.Record) && unit.written != model.TLSOnly
	// The client port shows nothing until the member serves, but the unit does.
	t.Open = c.Runs && w.answersPlainText(unit.run) || runsAsUnit && runs != model.TLSOnly && plain != ""
	if t.Open || plain != "" || t.Goal == 0 { // the advice for a round would be wrong
		t.Obstacle, t.Settings = "", nil
	}
	return nil
}

// hasNothingToKeepClosed reports whether the closed member is gone, or the member list shows that it has taken its rounds.
func hasNothingToKeepClosed(v *model.View) bool {
	hasNoData := v.Data.Known() && v.Data.Value.Empty && v.Data.Value.Unmounted == ""
	return hasNoData || isListedWith("http", v)
}

func isListedWith(scheme string, v *model.View) bool {
	return slices.ContainsFunc(v.Record.Voters, func(m model.Voter) bool {
		return m.Member == v.Record.Member && m.PeerURL == model.WithScheme(scheme, m.PeerURL)
	})
}

// hasFallenBehind recognizes a member that has lost its TLS before an agent could save the stage. No round leaves a
// member without TLS on its peer port next to one that refuses plain text.
func hasFallenBehind(t model.TLSState, v *model.View) bool {
	if t.PeerScheme != "http" || !isListedWith("https", v) {
		return false
	}
	for id, f := range v.Peers {
		if c := f.Value.Change; f.Known() && c != nil && c.TLS.Runs == model.TLSOnly && v.Members.Value.HasInstance(id) {
			return true
		}
	}
	return false
}

// reopenForRound ends the saved stage if a restart is the first round of the way back. The rules allow that round only
// for an operator's request, and if all nodes have the same etcd.tls. So an old file alone opens nothing.
func (w *TLSWatch) reopenForRound(ctx context.Context, how model.ApplyChange) error {
	u := w.Unit
	if how.Corrects || !u.Config.AllowsPlainText() || !u.Store.IsClosed() {
		return nil
	}
	isRound := how.TLS == model.TLSPeers
	if u.Self.OwnSettings || w.View().Record.Adopted {
		next, err := u.NextStart(ctx)
		if err != nil {
			return err
		}
		isRound = etcdunit.StageOfUnit(next) == model.TLSPeers
	}
	if !isRound {
		return nil
	}
	return w.reopen()
}

func (w *TLSWatch) reopen() error {
	if !w.Saves {
		return nil
	}
	u := w.Unit
	if err := u.Store.Reopen(); err != nil {
		return err
	}
	w.Sets.SetUse(member.UseOf(u.Config))
	u.Log.Info("etcd may accept plain text again", "etcd.tls", u.Config.TLS)
	return nil
}

// saveClosed only logs an error, because a full disk must not hide the other facts. The next observation tries again.
func (w *TLSWatch) saveClosed() {
	u := w.Unit
	if u.Config.TLSGoal() == model.TLSOnly {
		w.Sets.SetUse(certs.Always)
	}
	err := u.Store.SaveClosed(u.Config.Unit)
	if hasFailed := w.cannotSave.Swap(err != nil); err != nil && !hasFailed {
		u.Log.Warn("cannot save that etcd refuses plain text", "error", err)
	}
}

func (w *TLSWatch) answersPlainText(run string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.ports.run == run && (w.ports.peerScheme == "http" || w.ports.clients.plain == yes)
}
