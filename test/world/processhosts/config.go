//go:build linux

package processhosts

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/quorumd/quorumd/test/world/fakeaws"
)

// Config configures a Fleet. Only Binaries is required.
type Config struct {
	Binaries Binaries

	// Dir is the directory for all files. The path must be short, because the path of a Unix socket
	// has a maximum length. Default: a new temporary directory, which Close removes.
	Dir string
	// TempDir is where the default of Dir is created. Default: [os.TempDir].
	TempDir string
	// Logs is the directory for <instance>.quorumd.log and <instance>.etcd.log. Default: a
	// directory in Dir.
	Logs string

	Max         int                     // maximum size of the group; default 9
	ReplaceWhen fakeaws.ReplacementTime // when the group replaces a terminating instance
	Overrides   []fakeaws.Override      // instance types with weights
	Hook        time.Duration           // heartbeat timeout of the launch hook and the terminate hook; default 30 s
	Timing      fakeaws.Timing          // how long steps of the emulated cloud take

	// AgentEnv overrides keys of every agent's configuration
	// ("QUORUMD_LIFECYCLE_POLL_INTERVAL=200ms").
	AgentEnv []string
	// Backups makes the agents upload snapshots to BackupURL. If BackupURL is "", they write the
	// snapshots to a directory in Dir.
	Backups   bool
	BackupURL string
	// LocalStores gives each host its own directory instead, see [Host.BackupDir]. It requires Backups.
	LocalStores bool
	// AgentRestart is RestartSec= of quorumd.service; default 2 s, as shipped.
	AgentRestart time.Duration
	// EtcdRestart is RestartSec= of etcd-member.service; default 10 s, as shipped.
	EtcdRestart time.Duration

	// Security configures TLS and etcd's authentication. Do not set Security and Answered together,
	// because the proxy for Answered cannot read TLS connections.
	Security Security

	// EtcdEnv are further variables of etcd ("ETCD_QUOTA_BACKEND_BYTES=16777216").
	EtcdEnv []string
	// Links makes the connections between members slow and lossy. A proxy then opens these
	// connections to etcd. Do not set Links and Security.Peers together, because etcd would compare
	// the proxy's address with the certificate of the other member.
	Links Links

	// Answered is called after each successful call to AWS or etcd, while the caller still waits
	// for the response. If Answered returns false, the response is dropped. Answered can also kill
	// the caller, to test a crash between the effect of a call and the response. Answered must be
	// safe for concurrent use.
	Answered func(Answer) (forward bool)

	// Provision is called for each new host before its first boot, like a script in the user data.
	// It can change the host's files and [Host.Quorumd].
	Provision func(h *Host, group string) error

	Log *slog.Logger // log of this package; default: discard
}

const (
	Group         = "etcd"              // name of the first Auto Scaling group of a fleet
	LaunchHook    = "quorumd-launch"    // name of the launch hook of every group
	TerminateHook = "quorumd-terminate" // name of the terminate hook of every group
)

func (c *Config) setDefaults() {
	if c.Max == 0 {
		c.Max = 9
	}
	if c.Hook == 0 {
		c.Hook = 30 * time.Second
	}
	if c.AgentRestart == 0 {
		c.AgentRestart = 2 * time.Second
	}
	if c.EtcdRestart == 0 {
		c.EtcdRestart = 10 * time.Second
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
}

// prepare creates the directories. It returns true if Close must remove Dir.
func (c *Config) prepare() (ownsDir bool, err error) {
	if c.Binaries.Quorumd == "" || c.Binaries.Etcd == "" {
		return false, errors.New("Config.Binaries is not set: call Build")
	}
	if c.Answered != nil && c.Security != (Security{}) {
		return false, errors.New("Config.Answered and Config.Security cannot be combined, because the proxy for Answered cannot read TLS connections")
	}
	if c.Links != (Links{}) && c.Security.Peers {
		return false, errors.New("Config.Links and Config.Security.Peers cannot be combined, because etcd would compare the address of the proxy for Links with the certificate of the other member")
	}
	if c.Dir == "" {
		if c.Dir, err = os.MkdirTemp(c.TempDir, "quorumd-"); err != nil {
			return false, err
		}
		ownsDir = true
	}
	if c.Logs == "" {
		c.Logs = filepath.Join(c.Dir, "logs")
	}
	for _, dir := range []*string{&c.Dir, &c.Logs} {
		if *dir, err = filepath.Abs(*dir); err != nil {
			return ownsDir, err
		}
		if err = os.MkdirAll(*dir, 0o755); err != nil {
			return ownsDir, err
		}
	}
	if c.Backups && !c.LocalStores {
		if c.BackupURL == "" {
			dir := filepath.Join(c.Dir, "backups")
			if err := os.MkdirAll(dir, 0o755); err != nil {
				return ownsDir, err
			}
			c.BackupURL = "file://" + dir
		}
		c.AgentEnv = append(c.AgentEnv, "QUORUMD_BACKUP_URL="+c.BackupURL)
	}
	return ownsDir, nil
}
