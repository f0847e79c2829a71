package tlswatch

import (
	"context"

	"github.com/quorumd/quorumd/units/launch"
)

// While the client port serves both protocols, etcd's HTTP gateway forwards plain requests with a certificate. If that
// has a user's name, a stranger gets this user's rights. So no member may enter such a stage, by a round or by a join.

// opensGateway returns what an operator must do first, or "".
func (w *Watch) opensGateway(ctx context.Context, next *launch.Etcd) string {
	if !w.Unit.Config.AllowsPlainText() || w.Unit.ForwardsWithoutName(next) {
		return ""
	}
	if w.Unit.Config.Username == "" && !w.logsInByCertificate(ctx) {
		return ""
	}
	return "etcd's HTTP gateway would bypass the passwords: first give it a certificate without a name (docs/certificates.md, Close the HTTP gateway)"
}

func (w *Watch) logsInByCertificate(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, tryWithin)
	defer cancel()
	return w.Unit.Config.Username == "" && w.Etcd.HasAuthentication(ctx)
}

// JoinObstacles adds that check to those of the unit.
func (w *Watch) JoinObstacles(ctx context.Context) ([]string, error) {
	found, err := w.Unit.JoinObstacles(ctx)
	if err != nil || !w.Unit.Config.AllowsPlainText() {
		return found, err
	}
	next, err := w.Unit.NextStart(ctx)
	if err != nil {
		return nil, err
	}
	if why := w.opensGateway(ctx, next); why != "" {
		found = append(found, why)
	}
	return found, nil
}
