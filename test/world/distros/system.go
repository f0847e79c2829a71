//go:build e2e && linux

package distros

import (
	"context"
	"embed"
	"fmt"
	"os"
	"sync"

	"github.com/quorumd/quorumd/test/kit/checkout"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// System is an operating system.
type System struct {
	// Name is the value of quorumd init --system, if that command supports the system.
	Name string
	// Quorumd is the path at which the user data installs the agent.
	Quorumd string
	// Engine is the command that runs containers, or "" if etcd runs without a container.
	Engine string

	// scripts are the files in testdata that run before the first boot.
	scripts []string
}

// These are the systems for which quorumd writes user data.
var (
	Flatcar = &System{Name: "flatcar", Quorumd: "/opt/bin/quorumd", Engine: "docker",
		scripts: []string{"common.sh", "flatcar.sh", "ignition.sh"}}
	FedoraCoreOS = &System{Name: "fcos", Quorumd: "/usr/local/bin/quorumd", Engine: "podman",
		scripts: []string{"common.sh", "fcos.sh", "ignition.sh"}}
	CloudInit = &System{Name: "cloud-init", Quorumd: "/opt/bin/quorumd",
		scripts: []string{"common.sh", "cloud-init.sh"}}
)

// Debian is a running machine that reads no user data.
var Debian = &System{Name: "debian", Quorumd: "/usr/local/bin/quorumd", scripts: []string{"common.sh", "debian.sh"}}

// IgnitionFile is where an installer on bare metal puts the configuration. If a host has this file,
// Ignition does not use instance metadata.
const IgnitionFile = "/usr/lib/ignition/user.ign"

//go:embed testdata/*.sh
var scripts embed.FS

var buildWrapper = sync.OnceValues(func() (string, error) {
	return checkout.Build(context.Background(), "./test/world/distros/wrapper", os.Stderr)
})

var buildIgnition = sync.OnceValues(func() (string, error) { return checkout.Ignition(context.Background(), os.Stderr) })

// Boot installs the system on a new host of a lab with [systemdlab.Options.Full], and boots it. The host's
// instance metadata must already serve the user data, unless it has [IgnitionFile]. Boot returns when systemd accepts commands.
func (s *System) Boot(ctx context.Context, h *systemdlab.Host, in *Internet) error {
	if err := in.connect(h); err != nil {
		return err
	}
	// Debian's Ignition is older than that of both systems, and asks for a bucket's region without the proxy.
	if s == Flatcar || in.behindProxy {
		ignition, err := buildIgnition()
		if err != nil {
			return err
		}
		h.Bind(ignition, "/usr/sbin/ignition")
	}
	if s == Flatcar {
		wrapper, err := buildWrapper()
		if err != nil {
			return err
		}
		h.Bind(wrapper, "/usr/lib/flatcar/etcd-wrapper")
		h.Bind(in.etcdctl, "/usr/bin/etcdctl")
		if err := MountEtcNoexec(h); err != nil {
			return err
		}
	}
	var script []byte
	for _, name := range s.scripts {
		text, err := scripts.ReadFile("testdata/" + name)
		if err != nil {
			return err
		}
		script = append(script, text...)
	}
	if err := h.BeforeBoot(ctx, string(script)); err != nil {
		return fmt.Errorf("install %s: %w", s.Name, err)
	}
	if err := h.Boot(); err != nil {
		return err
	}
	return h.WaitBooted(ctx)
}
