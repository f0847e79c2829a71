package config

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// ownKeys can rightly differ between members: they describe a machine, or an operator staggers them. The list, the
// ports and TLS have warnings of their own. An entry with a dot at its end is a section.
var ownKeys = strings.Fields(`cluster role platform. listen. systemd. log. state_dir accepted_warnings
	etcd.unit etcd.version_command etcd.endpoints etcd.discovery_srv etcd.discovery_tag etcd.member_names etcd.data_dir etcd.volume
	etcd.client_port etcd.peer_port etcd.metrics_port etcd.username etcd.tls
	certificates.ca certificates.dir certificates.names defrag.windows reboot.group reboot.windows reboot.sources
	reboot.required_units reboot.sentinel_command reboot.sentinel_interval reboot.scripts_dir`)

func isOwnKey(key string) bool {
	return strings.HasSuffix(key, "_file") || slices.ContainsFunc(ownKeys, func(own string) bool {
		return key == own || strings.HasSuffix(own, ".") && strings.HasPrefix(key, own)
	})
}

// SharedSettings returns a checksum for each key that all members should have in common. It leaves out the keys with their
// default, so a new key of a later release is no difference. The result is nil only for a worker.
func (c Config) SharedSettings() map[string]string {
	if c.Worker() {
		return nil
	}
	sums, usual := map[string]string{}, Default().Settings()
	for i, s := range c.Settings() {
		if s.Key == "backup.url" && strings.HasPrefix(s.Value, "file:") {
			s.Value = "file:" // each machine can mount the store in another place
		}
		if s.Value != usual[i].Value && !isOwnKey(s.Key) {
			sums[s.Key] = fmt.Sprintf("%.4x", sha256.Sum256([]byte(s.Value)))
		}
	}
	return sums
}
