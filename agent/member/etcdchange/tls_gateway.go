package etcdchange

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/units/launch"
)

// While the client port serves both protocols, etcd's HTTP gateway forwards plain requests with a certificate. If that
// has a user's name, a stranger gets this user's rights. So no member may enter such a stage, by a round or by a join.

// opensGateway returns what an operator must do first, or "".
func (w *TLSWatch) opensGateway(ctx context.Context, next *launch.Etcd) (string, error) {
	if !w.Unit.Config.AllowsPlainText() || w.Unit.ForwardsWithoutName(next) {
		return "", nil
	}
	if w.Unit.Config.Username == "" {
		if on, err := w.hasAuthentication(ctx); err != nil || !on {
			return "", err
		}
	}
	return "etcd's HTTP gateway would bypass the passwords: first give it a certificate without a name (docs/tls.md, Close the HTTP gateway)", nil
}

// loginObstacle returns why the next round could lock out the agent, or let in a stranger, or "".
func (w *TLSWatch) loginObstacle(ctx context.Context, t model.TLSState, next *launch.Etcd) (why string) {
	var err error
	switch addsProtocol := t.Runs == model.TLSNone || t.Runs == model.TLSOnly; {
	case !t.HasRound():
	case t.Goal == model.TLSNone && w.Unit.Config.Username == "":
		var on bool
		if on, err = w.hasAuthentication(ctx); on {
			why = "the agent logs in to etcd with its certificate: set etcd.username and etcd.password_file before you turn TLS off"
		}
	case addsProtocol:
		why, err = w.opensGateway(ctx, next)
	}
	if err != nil {
		return errNoAnswer.Error() + ": run quorumd doctor"
	}
	return why
}

// answerLasts keeps an election, or the restart of another member, from ending a round.
const answerLasts = time.Minute

var errNoAnswer = errors.New("etcd does not say whether its authentication is on")

// authentication is etcd's last answer.
type authentication struct {
	isOn bool
	at   time.Time
}

func (w *TLSWatch) hasAuthentication(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, tryWithin)
	defer cancel()
	on, err := w.HasAuthentication(ctx)
	if err == nil {
		w.authentication.Store(&authentication{on, time.Now()})
		return on, nil
	}
	if last := w.authentication.Load(); last != nil && time.Since(last.at) < answerLasts {
		return last.isOn, nil
	}
	return false, fmt.Errorf("%w: %w", errNoAnswer, err)
}

// JoinObstacles adds the gateway's check to those of the unit. If that check fails, the unit's obstacles say more than its error.
func (w *TLSWatch) JoinObstacles(ctx context.Context) ([]string, error) {
	found, err := w.Unit.JoinObstacles(ctx)
	if err != nil || !w.Unit.Config.AllowsPlainText() {
		return found, err
	}
	why, err := w.nextStartOpensGateway(ctx)
	if why != "" {
		found = append(found, why)
	}
	if len(found) > 0 {
		return found, nil
	}
	return nil, err
}

func (w *TLSWatch) nextStartOpensGateway(ctx context.Context) (string, error) {
	next, err := w.Unit.NextStart(ctx)
	if err != nil {
		return "", err
	}
	return w.opensGateway(ctx, next)
}
