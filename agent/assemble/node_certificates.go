package assemble

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/issuer"
	"github.com/quorumd/quorumd/agent/record"
)

// NodeCertificates gives etcd on this node certificates with another life, and returns when they expire.
// While the agent runs, the error is [record.ErrLocked], because the agent would replace them.
func NodeCertificates(ctx context.Context, cfg config.Config, life time.Duration) (time.Time, error) {
	n := &node{cfg: cfg, log: slog.New(slog.DiscardHandler), store: record.Store{Dir: cfg.StateDir}}
	lock, err := n.store.Lock()
	if err != nil {
		return time.Time{}, err
	}
	defer lock.Close()
	rec, err := n.store.Load()
	if err != nil {
		return time.Time{}, err
	}
	_ = UseAgentSettings(ctx) // ignore the error, because the agent's unit can already be gone
	on, err := openPlatform(ctx, cfg, platformOptions{record: rec})
	if err != nil {
		return time.Time{}, err
	}
	defer on.close()
	c, err := n.issuerConfig(ctx, on)
	if err != nil {
		return time.Time{}, err
	}
	// Even without saved state, etcd can run here, and would reject the certificates of another CA.
	c.Life, c.Member = life, func() bool { return true }
	c.NoCluster = func(context.Context) error { return errors.New("create the parameter again with the CA and its key") }
	return issuer.New(c).Reissue(ctx, time.Now())
}
