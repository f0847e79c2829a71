package loop

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
	"github.com/quorumd/quorumd/test/kit/bubble"
)

// reviewedStore records the calls about backups. It also compares the voters, and can show one as wrong.
type reviewedStore struct {
	store
	*world
	wrong   model.MemberID
	denied  bool
	rounds  int64
	backups int
	reviews []model.Evidence
}

func (s *reviewedStore) Backup(context.Context, model.Backup) (backuprules.LastBackup, error) {
	s.set(func() { s.backups++ })
	return backuprules.LastBackup{Cluster: 77, At: time.Now()}, nil
}

func (s *reviewedStore) Compare(ctx context.Context, list model.MemberList, task model.CompareData) model.Comparison {
	time.Sleep(time.Second) // the agent tells two results apart by their times
	c := s.world.Compare(ctx, list, task)
	s.set(func() {
		s.rounds++
		c.Revision += s.rounds
		if i := slices.Index(c.Voters(), s.wrong); i >= 0 {
			c.Hashes[i].Hash++
		}
	})
	return c
}

func (s *reviewedStore) Review(_ context.Context, e model.Evidence) (complete bool, err error) {
	s.set(func() {
		if s.reviews = append(s.reviews, e); s.denied {
			err = errors.New("denied")
		}
	})
	return true, err
}

// witnesses are the other agents, whose members have kept their databases.
type witnesses struct{}

func (witnesses) Peer(ctx context.Context, host string) (model.Peer, error) {
	p, err := otherAgents{}.Peer(ctx, host)
	p.Member, p.Origin = map[model.InstanceID]model.MemberID{"i-b": 2, "i-c": 3}[p.Instance], model.Origin{Known: true, Witness: true}
	return p, err
}

// TestReviewBackups checks that the agent reviews the backups after each comparison and not in between,
// retries and warns after a failure, and looks at once whether a backup is due after a difference.
func TestReviewBackups(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld()
		s := &reviewedStore{world: w}
		w.leader, w.cfg.BackupEvery, w.cfg.Verify.Every = 2, 24*time.Hour, 10*time.Minute
		w.more = func(p *Deps) { p.Backups, p.Cluster, p.Peers = s, s, witnesses{} }
		w.data.Database = "first"
		a, stop := w.run(t, nil)
		defer stop()
		during := func(d time.Duration) (reviews []model.Evidence, backups int, warns bool) {
			w.set(func() { s.reviews, s.backups = nil, 0 })
			time.Sleep(d)
			w.set(func() { reviews, backups = s.reviews, s.backups })
			return reviews, backups, slices.ContainsFunc(a.Published().Decision.Warnings, func(w model.Warning) bool { return w.Name == model.WarnBackupFailing })
		}
		during(5 * time.Minute)
		if reviews, backups, _ := during(30 * time.Minute); len(reviews) != 3 || !reviews[2].Compared.Agreed() || backups != 0 {
			t.Errorf("three comparisons have caused %d backups and the reviews %+v, want only three reviews", backups, reviews)
		}
		w.set(func() { s.wrong, s.denied = 3, true })
		reviews, backups, warns := during(8 * time.Minute)
		if len(reviews) < 5 || reviews[len(reviews)-1].Findings.Of(3).State != model.DataWrong || backups == 0 || !warns {
			t.Errorf("a difference has caused %d backups and the failed reviews %+v, warning: %t; want a backup, retries and a warning", backups, reviews, warns)
		}
		w.set(func() { s.denied = false })
		if reviews, _, warns := during(40 * time.Second); len(reviews) == 0 || warns {
			t.Errorf("after the store works again, the reviews are %+v, warning: %t; want a review, and no warning", reviews, warns)
		}
		if last := a.Published().View.Outcomes[model.ReviewKey]; last.Failures > 0 {
			t.Errorf("after a review has worked, the status still shows the failure %+v", last)
		}
	})
}
