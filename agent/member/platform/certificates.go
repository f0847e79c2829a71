package platform

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/member"
	"github.com/quorumd/quorumd/agent/member/rollback"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/tls/issuer"
)

// IssuerConfig returns the files, the names and the CA of this node's certificates.
func (p Platform) IssuerConfig(ctx context.Context, node config.Config) (issuer.Config, error) {
	c := node.Certificates
	group, err := etcdGroup(ctx)
	if err != nil {
		return issuer.Config{}, err
	}
	ca, server, peer := c.Files()
	cfg := issuer.Config{CAFile: ca, ServerFile: server, PeerFile: peer, GatewayFile: c.GatewayFile(), Life: c.Lifetime,
		Address: p.ID.PrivateIP.AsSlice(), Names: node.NamesForClients(), Group: group}
	cfg.CopyFile, cfg.CheckStore = rollback.IssuedCopy(node.StateDir), func() error { return rollback.CheckNotOutdated(node.StateDir, c.CA) }
	if aws := p.AWS; aws != nil {
		cfg.Store, cfg.ClockOffset = aws.Parameter(c.CA, c.KMSKey), aws.ClockOffset
	} else {
		cfg.Store, cfg.Hosts = issuer.File(c.CA), p.Static.Self().Hosts()
	}
	return cfg, nil
}

// IssuerWithoutAgent returns an issuer that creates no CA. The caller must hold the lock of the state directory.
func (p Platform) IssuerWithoutAgent(ctx context.Context, cfg config.Config, life time.Duration) (*issuer.Issuer, error) {
	c, err := p.IssuerConfig(ctx, cfg)
	if err != nil {
		return nil, err
	}
	// Even without saved state, etcd can run here, and would reject the certificates of another CA.
	c.Life, c.Member = life, func() bool { return true }
	c.NoCluster = func(context.Context) error { return errors.New("create the parameter again with the CA and its key") }
	return issuer.New(c), nil
}

// RenewExpired renews the certificates that the agent issues, if one has expired while the agent was stopped.
func (p Platform) RenewExpired(ctx context.Context, cfg config.Config) error {
	sets, err := member.NewCertSets(cfg.Etcd, nil)
	hasExpired := func(c model.Certificate) bool { return time.Now().After(c.NotAfter) }
	if err != nil || cfg.Certificates.CA == "" || !slices.ContainsFunc(sets.Certificates(), hasExpired) {
		return err
	}
	lock, err := record.Store{Dir: cfg.StateDir}.Lock()
	if err != nil {
		return err
	}
	defer lock.Close()
	i, err := p.IssuerWithoutAgent(ctx, cfg, cfg.Certificates.Lifetime)
	if err != nil {
		return err
	}
	return i.Renew(ctx, time.Now())
}

// etcdGroup returns the id of the Unix group etcd, whose members can read the private keys. It
// returns 0 if the group does not exist. getent also finds a group that is not in /etc/group, as on
// Flatcar.
func etcdGroup(ctx context.Context) (int, error) {
	if os.Geteuid() != 0 {
		return 0, nil // only root can change the group of a file, so the id is not needed
	}
	out, err := exec.CommandContext(ctx, "getent", "group", "etcd").Output()
	if none := (*exec.ExitError)(nil); errors.As(err, &none) && none.ExitCode() == 2 {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("find the group etcd with getent: %w", err)
	}
	fields := strings.Split(strings.TrimSpace(string(out)), ":")
	if len(fields) < 3 {
		return 0, fmt.Errorf("find the group etcd: unexpected output of getent: %q", out)
	}
	return strconv.Atoi(fields[2])
}
