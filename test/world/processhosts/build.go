//go:build linux

package processhosts

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/quorumd/quorumd/test/kit/checkout"
)

// Binaries are the paths of the programs that every host of a fleet runs.
type Binaries struct {
	Quorumd, Etcd, Etcdctl string
	// Runtime has variables for the Go runtime of the agent, its commands and etcd, such as "GOMAXPROCS=1".
	Runtime []string

	clock bool // whether a test can change the clock of this etcd (see WithClock)
}

// Build returns the programs for a fleet: an agent and an etcd of the given minor version, such as
// "3.6". The parameter quorumd is the path of the agent. If it is "", Build builds an agent from
// the checkout that contains the working directory. The first build takes minutes, so Build writes
// messages about it to progress.
func Build(ctx context.Context, etcd, quorumd string, progress io.Writer) (_ Binaries, err error) {
	if quorumd == "" {
		quorumd, err = checkout.Build(ctx, "./cmd/quorumd", progress)
	} else if quorumd, err = filepath.Abs(quorumd); err == nil {
		_, err = os.Stat(quorumd)
	}
	if err != nil {
		return Binaries{}, fmt.Errorf("find the agent: %w", err)
	}
	dir, err := checkout.Etcd(ctx, etcd, progress)
	return Binaries{Quorumd: quorumd, Etcd: filepath.Join(dir, "etcd"), Etcdctl: filepath.Join(dir, "etcdctl")}, err
}
