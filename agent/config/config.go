package config

import (
	"net"
	"strconv"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// DefaultPath is the default configuration file. It can be missing, because every key has a
// default.
const DefaultPath = "/etc/quorumd/quorumd.yaml"

// Config is the whole, validated configuration. To create a Config without a file, start from
// [Default].
type Config struct {
	// Cluster is the cluster's name. Default: the value of the group's tag quorumd:cluster, or the
	// name of the Auto Scaling group.
	Cluster string
	// Role is [RoleMember] or [RoleWorker].
	Role      string
	Platform  Platform
	Etcd      Etcd
	Lifecycle Lifecycle
	Reboot    Reboot
	// Defrag configures the defragmentation of this node's member.
	Defrag   Defrag
	Verify   Verify
	Endpoint Endpoint
	Image    Image
	// Certificates configures the certificates that the agents issue.
	Certificates Certificates
	// ForceElection configures how the agents restart an etcd that has no leader.
	ForceElection model.ForceElectionConfig
	Recover       Recover
	Backup        Backup
	Listen        Listen
	// AcceptedWarnings are the present names of the warnings that only quorumd doctor shows.
	AcceptedWarnings []string
	// StateDir contains the state that must survive a crash.
	StateDir string
	Systemd  Systemd
	Log      Log
}

// A node with RoleMember runs etcd. A node with RoleWorker runs no etcd, and only uses the lock and
// the lifecycle hooks.
const (
	RoleMember = string(model.RoleMember)
	RoleWorker = string(model.RoleWorker)
)

// Worker reports whether this node is a worker.
func (c Config) Worker() bool { return c.Role == RoleWorker }

// LockGroup returns the group whose nodes share one lock with this node: "members", or the
// configured group of workers.
func (c Config) LockGroup() string {
	if c.Worker() {
		return c.Reboot.Group
	}
	return model.MembersGroup
}

// Etcd configures etcd on this node and the connections to it. Ports and TLS are the same for all
// members of the cluster.
type Etcd struct {
	// Unit is etcd's systemd unit, or [model.NoUnit].
	Unit string
	// VersionCommand is a program with its arguments that prints etcd's version. Default: the
	// version comes from the unit.
	VersionCommand []string
	// Endpoints are the client URLs through which the agent connects to etcd. Default: the URLs of all
	// members, the local member first. A worker has no local member, so it needs Endpoints,
	// DiscoverySRV or DiscoveryTag.
	Endpoints []string
	// DiscoverySRV is the domain whose SRV records list the client ports of the members. etcdctl can
	// use the same records. Only for workers.
	DiscoverySRV string
	// DiscoveryTag is the tag KEY or KEY=VALUE of the members' Auto Scaling group. Only for
	// workers.
	DiscoveryTag string
	// MemberNames are host names that members advertise. At the address of such a name, the agent
	// accepts a certificate that has only the name.
	MemberNames []string
	DataDir     string
	// Volume is the device name of etcd's own EBS volume in the launch template. Default: no such volume.
	Volume string
	// ClientPort, PeerPort and MetricsPort are etcd's ports.
	ClientPort, PeerPort, MetricsPort int
	// Username and PasswordFile are for etcd's authentication. Both are set or both are empty.
	Username, PasswordFile string
	// CAFile turns on TLS for connections to etcd's client port. With CertFile and KeyFile, the agent
	// also presents a client certificate.
	CAFile, CertFile, KeyFile string
	// ServerCertFile and ServerKeyFile are the certificate that etcd presents to clients, and its
	// key. Default: CertFile and KeyFile. If no file is set, etcd keeps the settings of its own
	// unit.
	ServerCertFile, ServerKeyFile string
	// PeerCAFile, PeerCertFile and PeerKeyFile turn on TLS between the members, and between the
	// agents. Either all three are set, or all three are empty.
	PeerCAFile, PeerCertFile, PeerKeyFile string
	// TLS turns TLS on or off in a running cluster. Default: each port with files has only TLS.
	TLS string
	// Plain is set instead of TLS if etcd.tls is off, and the node lacks the files for a change of TLS. It only allows
	// a new cluster without TLS.
	Plain bool

	// The following fields are etcd's own settings, see [Etcd.Settings]. With the zero value, etcd
	// keeps its default, or gets that of [NewCluster].

	// Compaction is how long etcd keeps old revisions.
	Compaction time.Duration
	// Quota is the size of the database, in bytes, at which etcd refuses writes.
	Quota int64
	// CorruptionChecks makes the leader compare the data of all members regularly.
	CorruptionChecks bool
	// NoCompaction and NoCorruptionChecks are set if the operator has turned these off.
	NoCompaction, NoCorruptionChecks bool
	// Environment has further variables for etcd.
	Environment map[string]string
}

// ClientScheme returns the scheme of client URLs: https if clients need TLS, else http.
func (e Etcd) ClientScheme() string { return scheme(e.CAFile != "" && !e.AllowsPlainText()) }

// PeerScheme returns the scheme of peer URLs: https with peer TLS, else http.
func (e Etcd) PeerScheme() string { return scheme(e.PeerCAFile != "" && e.TLS != TLSOff) }

// ServerPair returns the paths of the certificate that etcd presents to clients, and of its key.
// Both are "" if etcd keeps the settings of its own unit.
func (e Etcd) ServerPair() (cert, key string) {
	if e.ServerCertFile != "" {
		return e.ServerCertFile, e.ServerKeyFile
	}
	return e.CertFile, e.KeyFile
}

// ClientURL returns the client URL of the member on a host.
func (e Etcd) ClientURL(host string) string { return hostURL(e.ClientScheme(), host, e.ClientPort) }

// PeerURL returns the peer URL of the member on a host.
func (e Etcd) PeerURL(host string) string { return hostURL(e.PeerScheme(), host, e.PeerPort) }

func scheme(hasTLS bool) string {
	if hasTLS {
		return "https"
	}
	return "http"
}

func hostURL(scheme, host string, port int) string {
	return scheme + "://" + net.JoinHostPort(host, strconv.Itoa(port))
}

// Lifecycle configures how the node joins and leaves when its Auto Scaling group launches or
// terminates the instance.
type Lifecycle struct {
	// PollInterval is how often the agent reads instance metadata.
	PollInterval time.Duration
	model.LifecycleConfig
}

// Recover configures what happens if the cluster permanently loses its quorum.
type Recover struct {
	// Survivors is [RecoverAutomatic], [RecoverAlways], [RecoverAsk] or [RecoverOff].
	Survivors string
	// Snapshot is one of the values of [model.RestoreMode].
	Snapshot string
}

// These are the values of Recover.Survivors. They decide what the remaining nodes do after EC2 has
// terminated a majority of the members. With RecoverAlways, the remaining nodes form a new cluster
// with the newest data that they have. RecoverAutomatic is the same, except if EBS volumes of the
// terminated nodes may still exist. The remaining nodes then wait until an operator allows the
// recovery with quorumd recover, because the volumes can have newer data. With RecoverAsk, they
// always wait for this permission. With RecoverOff, they never form a new cluster. Unless
// recoveries are off, they also wait for the permission if the instance of a lost node still
// exists, but has no data.
const (
	RecoverAutomatic = "automatic"
	RecoverAlways    = "always"
	RecoverAsk       = "ask"
	RecoverOff       = "off"
)

// Backup configures regular snapshots of etcd.
type Backup struct {
	// URL is where the snapshots are: s3://bucket/prefix or file:///directory. Default: no backups.
	URL string
	// Every is how often a snapshot is uploaded, if the data has changed.
	Every time.Duration
	// Compress makes the agents compress new snapshots with zstd.
	Compress bool
	// Rate is how many bytes of a snapshot an agent reads from a running etcd in a second, or 0 for no
	// limit.
	Rate int64
	// Keep has the values of keep, keep_hourly, keep_daily and keep_weekly, and ZeroKeep whether each is set to 0.
	// [Backup.Retention] adds the default.
	Keep     Retention
	ZeroKeep [4]bool
	// Log configures the uploads of etcd's log.
	Log BackupLog
	// Encryption configures the encryption on the node.
	Encryption BackupEncryption
	// AllowPlainText lets a new remote store get backups without any key.
	AllowPlainText bool
	// KMSKey encrypts the snapshots in S3. Default: the encryption of the bucket.
	KMSKey string
	// AES256 requests S3's own encryption with a header, which the policy of a bucket can require.
	AES256 bool
	// VirtualHosts puts the bucket's name into the host name of another S3 server, instead of the path.
	VirtualHosts bool
}

// BackupLog configures continuous backups.
type BackupLog struct {
	// Every is how often the new entries of etcd's log are uploaded. Default: never.
	Every time.Duration
	// Keep is for how long each moment can be restored.
	Keep time.Duration
}

// On reports whether the agents upload the log.
func (l BackupLog) On() bool { return l.Every != 0 }

// Retention is how many of the newest snapshots stay, and for how many hours, days and weeks the last
// one stays.
type Retention = model.Retention

// Listen contains the agent's addresses.
type Listen struct {
	// Agents is the host:port on which the agent listens for other agents. Metrics is the host:port
	// for Prometheus.
	Agents, Metrics string
	// StatusPage enables the status page, and the status as JSON, on the port for Prometheus.
	StatusPage bool
	// FleetLock is the loopback host:port for the FleetLock clients of this machine. If it is empty,
	// the agent serves no FleetLock clients.
	FleetLock string
	// FleetLockUsers are the names or numeric ids of the local users that may use FleetLock. If it is
	// empty, all users may.
	FleetLockUsers []string
	// Control is the path of the unix socket for operators.
	Control string
}

// AgentPort returns the port of Listen.Agents, or 0 if the configuration is invalid. Agents use
// this port to connect to each other, so it must be the same on all nodes.
func (l Listen) AgentPort() int { return portOf(l.Agents) }

// portOf returns the port of a host:port, or 0 if the address is empty or invalid.
func portOf(address string) int {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return 0
	}
	n, err := strconv.Atoi(port)
	if err != nil {
		return 0
	}
	return n
}

// Systemd has the directories in which the agent writes drop-ins: SystemDir for permanent drop-ins,
// and RuntimeDir for drop-ins that disappear at the next boot. It also has the files with this
// machine's ids.
type Systemd struct {
	SystemDir, RuntimeDir     string
	BootIDFile, MachineIDFile string
	// DMIDir contains the machine's ids from its firmware.
	DMIDir string
}

// Log configures the agent's log.
type Log struct{ Level, Format string }

// Default returns the configuration of an empty file.
func Default() Config {
	p := model.DefaultConfig()
	return Config{
		Role:     RoleMember,
		Platform: Platform{Kind: PlatformAWS},
		Etcd: Etcd{
			Unit:        "etcd-member.service",
			DataDir:     "/var/lib/etcd",
			ClientPort:  2379,
			PeerPort:    2380,
			MetricsPort: 2381,
		},
		Lifecycle: Lifecycle{PollInterval: time.Second, LifecycleConfig: p.LifecycleConfig},
		Reboot:    defaultReboot(p.Reboot),
		Listen: Listen{
			Agents:         ":2382",
			Metrics:        ":9382",
			StatusPage:     true,
			FleetLock:      "127.0.0.1:2383",
			FleetLockUsers: []string{"root", "zincati"},
			Control:        "/run/quorumd/quorumd.sock",
		},
		Defrag:        Defrag{MinFreeMiB: int(p.Defrag.MinFree >> 20)},
		Verify:        Verify{Every: p.Verify.Every, Repair: RepairAutomatic},
		Endpoint:      Endpoint{TTL: 10 * time.Second},
		Certificates:  Certificates{Dir: "/etc/ssl/certs/etcd", Lifetime: 30 * 24 * time.Hour},
		ForceElection: p.Force,
		Recover:       Recover{Survivors: RecoverAutomatic, Snapshot: string(p.Restore)},
		Backup:        Backup{Every: 15 * time.Minute, Rate: 12 << 20, Log: BackupLog{Keep: 7 * 24 * time.Hour}},
		StateDir:      "/var/lib/quorumd",
		Systemd: Systemd{SystemDir: "/etc/systemd/system", RuntimeDir: "/run/systemd/system",
			BootIDFile: "/proc/sys/kernel/random/boot_id", MachineIDFile: "/etc/machine-id", DMIDir: "/sys/class/dmi/id"},
		Log: Log{Level: "info", Format: "auto"},
	}
}

// Policy returns the part of the configuration that decisions depend on.
func (c Config) Policy() model.Config {
	p := model.DefaultConfig()
	p.Platform, p.EtcdUnit = c.Platform.Model(), c.Etcd.Unit
	if c.Etcd.HasOwner() {
		p.Platform = model.StaticWithOwner()
	}
	p.AcceptedWarnings, p.TLSGoal = c.AcceptedWarnings, c.Etcd.TLSGoal()
	p.TLSUndecided = !c.Worker() && c.Etcd.tlsUndecided()
	p.Access = model.EtcdAccess{CAFile: c.Etcd.CAFile, CertFile: c.Etcd.CertFile, KeyFile: c.Etcd.KeyFile, Username: c.Etcd.Username, PasswordFile: c.Etcd.PasswordFile}
	p.LifecycleConfig = c.Lifecycle.LifecycleConfig
	p.DataVolume = c.Etcd.Volume != ""
	p.Role = model.Role(c.Role)
	p.LockGroup = c.LockGroup()
	p.Reboot = c.Reboot.policy()
	p.Force = c.ForceElection
	p.Recover = c.Recover.Survivors != RecoverOff
	p.RecoverAlways, p.RecoverAsk = c.Recover.Survivors == RecoverAlways, c.Recover.Survivors == RecoverAsk
	p.Restore = model.RestoreMode(c.Recover.Snapshot)
	if c.Backup.URL != "" {
		p.BackupEvery, p.BackupRate, p.LogEvery = c.Backup.Every, c.Backup.Rate, c.Backup.Log.Every
	}
	p.Defrag = c.Defrag.policy()
	p.Verify = c.Verify.policy()
	p.NameTTL = c.Endpoint.nameTTL()
	if c.Image.Parameter != "" {
		p.ImageAfter = imageAfter
	}
	return p
}
