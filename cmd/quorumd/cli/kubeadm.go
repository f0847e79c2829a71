package cli

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/daemon"
	"github.com/quorumd/quorumd/agent/host/paths"
	"github.com/quorumd/quorumd/agent/member/kubeadm"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/restore/controlplane"
)

// This file has what the commands know about a node on which kubeadm runs etcd.

// SourceManifest returns the manifest from which the configuration came, or "" unless quorumd setup-kubeadm has written the file.
func (a *App) SourceManifest() string {
	text, _ := config.ReadFile(config.Path(a.ConfigPath, a.Environ)) // the commands that need the file report an error
	return kubeadm.Source(text)
}

// OwnersSources returns what the agent reads from etcd's manifest.
func (a *App) OwnersSources(r config.Result) daemon.Sources {
	if !r.Config.Etcd.HasOwner() {
		return daemon.Sources{}
	}
	source := a.SourceManifest()
	return daemon.Sources{
		OwnersURLs: func() []string { return kubeadm.ListenURLs(cmp.Or(source, kubeadm.DefaultManifest)) },
		Manifest: func() model.Manifest {
			if source == "" { // the file can be for another etcd
				return kubeadm.Copies(kubeadm.DefaultManifest)
			}
			return kubeadm.Compare(r, source, time.Now())
		},
	}
}

// ControlPlaneFlags say where the manifest and the prepared restore are.
type ControlPlaneFlags struct{ Manifest, Dir string }

// ManifestPath returns the value of the flag --manifest, or its default.
func (a *App) ManifestPath(flag string) string {
	return cmp.Or(flag, a.SourceManifest(), kubeadm.DefaultManifest)
}

// ControlPlaneNode reads the configuration and etcd's manifest.
func (a *App) ControlPlaneNode(f *ControlPlaneFlags) (n controlplane.Node, cfg config.Config, err error) {
	if cfg, _, err = a.LoadConfig(); err != nil {
		return n, cfg, err
	}
	if !cfg.Etcd.HasOwner() {
		return n, cfg, Mistake("%s is missing, or is not for the etcd of kubeadm. On a node of the control plane, run: quorumd setup-kubeadm. For any other etcd, see: quorumd restore --help", config.Path(a.ConfigPath, a.Environ))
	}
	if f.Dir == "" {
		return n, cfg, Mistake("--dir is empty: name a directory, such as %s", controlplane.DefaultDir)
	}
	f.Dir = paths.Whole(f.Dir) // printed commands have both paths
	if n, err = controlplane.ReadNode(paths.Whole(a.ManifestPath(f.Manifest)), cfg); err != nil {
		return n, cfg, UsageError{err}
	}
	for _, flag := range [][2]string{{"--config", a.ConfigPath}, {"--manifest", f.Manifest}} {
		if flag[1] != "" {
			n.Flags = append(n.Flags, flag[0], paths.Whole(flag[1]))
		}
	}
	return n, cfg, nil
}

// AwaitsSetup returns an error on a node of kubeadm that has no configuration. The defaults are those of AWS, so
// a command would contact instance metadata there.
func (a *App) AwaitsSetup() error {
	_, noConfig := os.Lstat(config.Path(a.ConfigPath, a.Environ))
	_, noManifest := os.Lstat(kubeadm.DefaultManifest)
	if lacksConfig := errors.Is(noConfig, fs.ErrNotExist) && !a.Platform().Static(); lacksConfig && noManifest == nil {
		return Mistake("kubeadm runs etcd on this node, and the agent has no configuration yet; run: quorumd setup-kubeadm")
	}
	return nil
}
