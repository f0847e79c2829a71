package config

import (
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// envPrefix is the prefix of all environment variables of quorumd.
const envPrefix = "QUORUMD_"

// EnvConfig is the variable with the path of the configuration file.
const EnvConfig = envPrefix + "CONFIG"

// field is one key with its value.
type field struct {
	key string
	val value
}

// env returns the name of the variable that overrides the field.
func (f field) env() string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(f.key, ".", "_"))
}

// fields returns all keys of c, in the order in which quorumd prints them.
func fields(c *Config) []field {
	e, l, r := &c.Etcd, &c.Lifecycle, &c.Reboot
	return []field{
		{"cluster", text{&c.Cluster, clusterName}},
		{"role", text{&c.Role, oneOf(RoleMember, RoleWorker)}},
		{"platform.kind", text{&c.Platform.Kind, oneOf(PlatformAWS, PlatformStatic)}},
		{"platform.nodes", nodeList{list{&c.Platform.Nodes, nodeEntry}}},
		{"platform.srv", text{&c.Platform.SRV, searchDomain}},
		{"platform.size", number{&c.Platform.Size, 0, maxNodes}},
		{"platform.self", text{&c.Platform.Self, nodeName}},
		{"etcd.unit", text{&e.Unit, etcdUnit}},
		{"etcd.version_command", commandValue{&e.VersionCommand, ","}},
		{"etcd.endpoints", list{&e.Endpoints, endpoint}},
		{"etcd.discovery_srv", text{&e.DiscoverySRV, searchDomain}},
		{"etcd.discovery_tag", text{&e.DiscoveryTag, groupTag}},
		{"etcd.member_names", list{&e.MemberNames, domain}},
		{"etcd.data_dir", text{&e.DataDir, directory}},
		{"etcd.volume", text{&e.Volume, volumeDevice}},
		{"etcd.client_port", number{&e.ClientPort, 1, 65535}},
		{"etcd.peer_port", number{&e.PeerPort, 1, 65535}},
		{"etcd.metrics_port", number{&e.MetricsPort, 1, 65535}},
		{"etcd.username", text{&e.Username, anyText}},
		{"etcd.password_file", text{&e.PasswordFile, optionalFile}},
		{"etcd.ca_file", text{&e.CAFile, optionalFile}},
		{"etcd.cert_file", text{&e.CertFile, optionalFile}},
		{"etcd.key_file", text{&e.KeyFile, optionalFile}},
		{"etcd.server_cert_file", text{&e.ServerCertFile, optionalFile}},
		{"etcd.server_key_file", text{&e.ServerKeyFile, optionalFile}},
		{"etcd.peer_ca_file", text{&e.PeerCAFile, optionalFile}},
		{"etcd.peer_cert_file", text{&e.PeerCertFile, optionalFile}},
		{"etcd.peer_key_file", text{&e.PeerKeyFile, optionalFile}},
		{"etcd.tls", tlsKey{text{&e.TLS, tlsMode}, &e.Plain}},
		// The minimum prevents a typo such as 1ms, with which each watch would fail after a reconnect.
		{"etcd.compaction", byCluster{durationOrOff{duration{&e.Compaction, time.Minute, 365 * 24 * time.Hour}}, &e.NoCompaction, "0s"}},
		{"etcd.quota", size{&e.Quota, 16 << 20, 1 << 40}},
		{"etcd.corruption_checks", byCluster{flag{&e.CorruptionChecks}, &e.NoCorruptionChecks, "false"}},
		{"etcd.environment", variables{&e.Environment}},
		// EC2 announces a Spot interruption only two minutes ahead, so an interval of more than 30
		// seconds would be too long.
		{"lifecycle.poll_interval", duration{&l.PollInterval, 10 * time.Millisecond, 30 * time.Second}},
		{"lifecycle.launch_timeout", duration{&l.LaunchTimeout, time.Second, maxHook}},
		{"lifecycle.launch_hook", text{&l.LaunchHook, anyText}},
		{"lifecycle.terminate_hook", text{&l.TerminateHook, anyText}},
		{"lifecycle.replacement_timeout", duration{&l.ReplacementTimeout, 0, maxHook}},
		{"lifecycle.lock_timeout", duration{&l.LockTimeout, 0, maxHook}},
		{"lifecycle.zero_wait", duration{&l.ZeroWait, 0, maxHook}},
		{"lifecycle.deadline_margin", duration{&l.DeadlineMargin, 0, maxHook}},
		{"reboot.strategy", text{&r.Strategy, oneOf(string(model.StrategyLock), string(model.StrategyOff))}},
		{"reboot.group", text{&r.Group, groupName}},
		{"reboot.sources", list{&r.Sources, oneOf(rebootSources()...)}},
		{"reboot.windows", windows{&r.Windows}},
		{"reboot.exclusions", list{&r.Exclusions, exclusion}},
		{"reboot.pause_between", duration{&r.PauseBetween, 0, 24 * time.Hour}},
		{"reboot.allow_small_clusters", flag{&r.AllowSmallClusters}},
		{"reboot.user_grace", duration{&r.UserGrace, 0, 24 * time.Hour}},
		{"reboot.required_units", list{&r.RequiredUnits, unitName}},
		{"reboot.sentinel_file", text{&r.SentinelFile, directory}},
		{"reboot.sentinel_command", commandValue{&r.SentinelCommand, " "}},
		// The minimum limits the load that the command causes.
		{"reboot.sentinel_interval", duration{&r.SentinelInterval, 5 * time.Second, 24 * time.Hour}},
		{"reboot.scheduled_event_lead", duration{&r.ScheduledEventLead, 0, 60 * 24 * time.Hour}},
		{"reboot.scripts_dir", text{&r.ScriptsDir, directory}},
		{"reboot.script_timeout", duration{&r.ScriptTimeout, time.Second, 24 * time.Hour}},
		{"defrag.free_percent", spelled{number{&c.Defrag.FreePercent, 0, 99}, percent}},
		{"defrag.min_free_mib", spelled{number{&c.Defrag.MinFreeMiB, 0, 1 << 20}, mebibytes}},
		{"defrag.windows", windows{&c.Defrag.Windows}},
		{"defrag.online", flag{&c.Defrag.Online}},
		{"verify.every", durationOrOff{duration{&c.Verify.Every, 5 * time.Second, 30 * 24 * time.Hour}}},
		{"verify.repair", text{&c.Verify.Repair, oneOf(RepairAsk, RepairAutomatic)}},
		{"endpoint.name", text{&c.Endpoint.Name, domain}},
		{"endpoint.zone", text{&c.Endpoint.Zone, zone}},
		{"endpoint.ttl", spelled{duration{&c.Endpoint.TTL, time.Second, 5 * time.Minute}, seconds}},
		{"image.parameter", text{&c.Image.Parameter, ssmParameter}},
		{"image.read_template", flag{&c.Image.ReadTemplate}},
		{"certificates.ca", text{&c.Certificates.CA, ssmParameter}},
		{"certificates.kms_key", text{&c.Certificates.KMSKey, kmsARN}},
		{"certificates.dir", text{&c.Certificates.Dir, directory}},
		// With a lifetime of less than a minute, certificates could expire before the agent has
		// renewed them.
		{"certificates.lifetime", duration{&c.Certificates.Lifetime, time.Minute, 365 * 24 * time.Hour}},
		{"certificates.names", list{&c.Certificates.Names, certificateName}},
		{"force_election.enabled", flag{&c.ForceElection.Enabled}},
		// The minimum is enough for a normal election, which takes a few seconds even over a slow
		// network.
		{"force_election.after", duration{&c.ForceElection.After, 10 * time.Second, 24 * time.Hour}},
		{"force_election.pause", duration{&c.ForceElection.Pause, 0, 10 * time.Minute}},
		{"force_election.cooldown", duration{&c.ForceElection.Cooldown, time.Minute, 24 * time.Hour}},
		{"force_election.max_attempts", number{&c.ForceElection.MaxAttempts, 1, 100}},
		{"recover.survivors", text{&c.Recover.Survivors, oneOf(RecoverAutomatic, RecoverAlways, RecoverAsk, RecoverOff)}},
		{"recover.snapshot", text{&c.Recover.Snapshot, oneOf(string(model.RestoreFinal), string(model.RestoreNewest), string(model.RestoreAsk), string(model.RestoreOff))}},
		{"backup.url", text{&c.Backup.URL, backupURL}},
		{"backup.every", duration{&c.Backup.Every, time.Minute, 24 * time.Hour}},
		{"backup.compress", flag{&c.Backup.Compress}},
		{"backup.rate", size{&c.Backup.Rate, 1 << 20, 16 << 30}},
		{"backup.keep", byCluster{number{&c.Backup.Keep.Last, 0, 10000}, &c.Backup.ZeroKeep[0], "0"}},
		{"backup.keep_hourly", byCluster{number{&c.Backup.Keep.Hourly, 0, 10000}, &c.Backup.ZeroKeep[1], "0"}},
		{"backup.keep_daily", byCluster{number{&c.Backup.Keep.Daily, 0, 10000}, &c.Backup.ZeroKeep[2], "0"}},
		{"backup.keep_weekly", byCluster{number{&c.Backup.Keep.Weekly, 0, 10000}, &c.Backup.ZeroKeep[3], "0"}},
		{"backup.log.every", durationOrOff{duration{&c.Backup.Log.Every, time.Second, 5 * time.Minute}}},
		{"backup.log.keep", duration{&c.Backup.Log.Keep, time.Hour, 366 * 24 * time.Hour}},
		{keyFileKey, text{&c.Backup.Encryption.KeyFile, optionalFile}},
		{keyParameterKey, text{&c.Backup.Encryption.KeyParameter, ssmParameter}},
		{recipientsKey, list{&c.Backup.Encryption.Recipients, recipient}},
		{"backup.allow_plain_text", flag{&c.Backup.AllowPlainText}},
		{"backup.kms_key", text{&c.Backup.KMSKey, kmsKey}},
		{"backup.aes256", flag{&c.Backup.AES256}},
		{"backup.virtual_hosts", flag{&c.Backup.VirtualHosts}},
		{"listen.agents", text{&c.Listen.Agents, hostPort}},
		{"listen.metrics", text{&c.Listen.Metrics, hostPort}},
		{"listen.status_page", flag{&c.Listen.StatusPage}},
		{"listen.fleetlock", text{&c.Listen.FleetLock, loopbackAddress}},
		{"listen.fleetlock_users", list{&c.Listen.FleetLockUsers, localUser}},
		{"listen.control", text{&c.Listen.Control, socketPath}},
		{"accepted_warnings", list{&c.AcceptedWarnings, warningName}},
		{"state_dir", text{&c.StateDir, directory}},
		{"systemd.system_dir", text{&c.Systemd.SystemDir, directory}},
		{"systemd.runtime_dir", text{&c.Systemd.RuntimeDir, directory}},
		{"systemd.boot_id_file", text{&c.Systemd.BootIDFile, optionalFile}},
		{"systemd.machine_id_file", text{&c.Systemd.MachineIDFile, optionalFile}},
		{"systemd.dmi_dir", text{&c.Systemd.DMIDir, directory}},
		{"log.level", text{&c.Log.Level, oneOf("debug", "info", "warn", "error")}},
		{"log.format", text{&c.Log.Format, oneOf("auto", "journal", "text", "json")}},
	}
}

// maxHook is the longest time for which AWS keeps a lifecycle hook open.
const maxHook = 48 * time.Hour

// sections returns the keys that contain other keys.
func sections(fs []field) map[string]bool {
	s := map[string]bool{}
	for _, f := range fs {
		if section, _, found := strings.CutLast(f.key, "."); found {
			s[section] = true
		}
	}
	return s
}
