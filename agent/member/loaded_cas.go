package member

import (
	"context"
	"fmt"
	"os"
	"sync"

	"github.com/quorumd/quorumd/agent/certs"
	"github.com/quorumd/quorumd/units/launch"
)

// LoadedCAs compares the CAs that this node's etcd has loaded with its CA files.
type LoadedCAs struct {
	Sets CertSets
	Unit *Unit

	mu sync.Mutex
	// state identifies the run of etcd and the files for which differ is known. So an idle agent opens no
	// connection, which etcd would log if it refuses it.
	state  string
	differ bool
}

// Pending is for [Unit.OtherChanges]. It returns nothing if the loaded CAs are unknown.
func (l *LoadedCAs) Pending(ctx context.Context) []string {
	if l.Sets == (CertSets{}) {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	u, c := l.Unit, l.Unit.Config
	unit, err := u.Conn.State(ctx, c.Unit)
	if err != nil {
		return nil
	}
	if state := unit.InvocationID + fileVersions(c.CAFile, c.CertFile, c.PeerCAFile, c.PeerCertFile); state != l.state {
		differ, err := l.compare(ctx)
		if err != nil {
			return nil
		}
		l.state, l.differ = state, differ
	}
	if !l.differ {
		return nil
	}
	return []string{"the CA"}
}

// compare checks only a port for which etcd's unit names the same file as the configuration. An adopted
// member can trust other CAs than the agent, and no restart would change that.
func (l *LoadedCAs) compare(ctx context.Context) (differ bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, presentedWithin)
	defer cancel()
	u := l.Unit
	service, err := u.Conn.Service(ctx, u.Config.Unit)
	if err != nil {
		return false, err
	}
	etcd := launch.Read(service.Unit)
	for _, port := range []struct {
		set               *certs.Set
		url, option, file string
	}{{l.Sets.Peer, u.Self.PeerURL, "peer-trusted-ca-file", u.Config.PeerCAFile}, {l.Sets.Client, u.Self.ClientURL, "trusted-ca-file", u.Config.CAFile}} {
		if etcd.Option(port.option).Text != port.file {
			continue
		}
		if differ, err = port.set.HasOtherCAs(ctx, u.Routes().Dial, port.url); differ || err != nil {
			break
		}
	}
	return differ, err
}

// fileVersions returns a text that changes whenever one of the files does.
func fileVersions(paths ...string) (text string) {
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			text += fmt.Sprint(" ", info.Size(), info.ModTime().UnixNano())
		}
	}
	return text
}
