package loop

import (
	"context"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

const (
	// firstReviewPause is the pause after the first review that is not complete. It doubles up to backup.every.
	firstReviewPause = 5 * time.Second
	// failedReviewPause limits the pause after an error, which the status shows until the next attempt.
	failedReviewPause = 30 * time.Second
)

// review connects the loop, the review of the backups, and the task that makes them.
type review struct {
	due       signal // the store possibly lacks a confirmation or a mark
	backupDue signal // the newest backup is possibly marked, and a new one would not be
	// noticed is the evidence that has last caused a review. Only the loop's goroutine uses it.
	noticed model.Evidence
}

// notice causes a review if a decision has new evidence. The decision must be published.
func (r *review) notice(e model.Evidence) {
	if e.Same(r.noticed) {
		return
	}
	if !e.SameSuspects(r.noticed) {
		r.backupDue.raise()
	}
	r.noticed = e
	r.due.raise()
}

// reviewBackups stores what the comparisons show about the backups, until ctx ends. It is no part of the
// task [model.Backup], because a mark must not wait for an upload.
func (a *Agent) reviewBackups(ctx context.Context) {
	var retry <-chan time.Time
	pause, failing := firstReviewPause, false
	for {
		select {
		case <-ctx.Done():
			return
		case <-a.review.due:
		case <-retry:
		}
		complete, err := a.reviewOnce(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil && !failing:
			a.log.Warn("cannot store what is known about the backups", "error", err)
		case err == nil && failing:
			a.facts.change(func(v *model.View) { delete(v.Outcomes, model.ReviewKey) })
			a.review.backupDue.raise() // the next attempt ends the warning BackupFailing
		}
		if failing = err != nil; failing {
			pause = min(pause, failedReviewPause)
		}
		if complete && !failing {
			retry, pause = nil, firstReviewPause
		} else {
			retry, pause = time.After(pause), min(2*pause, max(a.opts.Policy.BackupEvery, firstReviewPause))
		}
	}
}

// reviewOnce records only a failure, because a success must not end the warning about failed uploads.
func (a *Agent) reviewOnce(ctx context.Context) (complete bool, err error) {
	p := a.Published()
	if p == nil || !p.Decision.Evidence.Review {
		return true, nil
	}
	began := a.now()
	if complete, err = a.deps.Backups.Review(ctx, p.Decision.Evidence); err != nil && ctx.Err() == nil {
		a.facts.change(func(*model.View) { a.facts.RecordOutcome(model.ReviewKey, began, a.now(), nil, err) })
	}
	return complete, err
}

// signal wakes one goroutine. Several calls of raise before that count as one. A nil signal never wakes.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) raise() {
	select {
	case s <- struct{}{}:
	default:
	}
}

func (s signal) clear() {
	select {
	case <-s:
	default:
	}
}
