package tlswatch

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/internal/etcdunit"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/record"
	"github.com/quorumd/quorumd/units/launch"
)

// TestSilentEtcd checks that a missing answer never counts as "authentication is off".
func TestSilentEtcd(t *testing.T) {
	for _, tt := range []struct {
		config   config.Etcd
		runs     model.TLSStage
		withAuth string
	}{
		{config.Etcd{TLS: config.TLSOptional}, model.TLSNone, "would bypass the passwords"},
		{config.Etcd{TLS: config.TLSOptional}, model.TLSOnly, "would bypass the passwords"},
		{config.Etcd{TLS: config.TLSOff}, model.TLSPeers, "set etcd.username"},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := &Watch{Unit: &etcdunit.Unit{Config: tt.config, Store: record.Store{Dir: t.TempDir()}}}
			check := func(when string, on bool, err error, want string) {
				t.Helper()
				w.HasAuthentication = func(context.Context) (bool, error) { return on, err }
				got := w.loginObstacle(t.Context(), model.TLSState{Runs: tt.runs, Next: tt.runs, Goal: tt.config.TLSGoal()}, launch.Read(launch.Unit{}))
				if !strings.Contains(got, want) || want == "" && got != "" {
					t.Errorf("from %v to %s, %s: got the obstacle %q, want %q", tt.runs, tt.config.TLS, when, got, want)
				}
			}
			check("before the first answer", false, context.DeadlineExceeded, "does not say")
			check("without authentication", false, nil, "")
			check("during an election", false, context.DeadlineExceeded, "")
			time.Sleep(answerLasts)
			check("after a long silence", false, context.DeadlineExceeded, "does not say")
			check("with authentication", true, nil, tt.withAuth)
			check("during the next election", false, context.DeadlineExceeded, tt.withAuth)
		})
	}
}
