package config

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/test/kit/reference"
)

// TestReference compares the tables of docs/configuration.md with the keys, their defaults and
// their limits.
func TestReference(t *testing.T) {
	c := Default()
	unused := maps.Clone(meanings)
	order, rows := []string{}, map[string]string{}
	for _, f := range fields(&c) {
		if meanings[f.key] == "" {
			t.Errorf("the key %s has no meaning: add it to meanings in reference_test.go, and run make docs", f.key)
		}
		delete(unused, f.key)
		section, _, nested := strings.Cut(f.key, ".")
		if !nested {
			section = "General"
		}
		if rows[section] == "" {
			order = append(order, section)
		}
		rows[section] += reference.Row("`"+f.key+"`", shownDefault(f.val), allowedValues(f.val), meanings[f.key])
	}
	for key := range unused {
		t.Errorf("meanings describes the key %s, which does not exist", key)
	}
	var b strings.Builder
	for _, section := range order {
		fmt.Fprintf(&b, "## %s\n\n%s%s\n", section, reference.Header("key", "default", "values", "meaning"), rows[section])
	}
	reference.Check(t, "../../docs/configuration.md", b.String())
}

func shownDefault(v value) string {
	if v.String() == "" {
		return ""
	}
	if l, ok := v.(list); ok {
		return "`[" + strings.Join(*l.p, ", ") + "]`"
	}
	return "`" + v.String() + "`"
}

func allowedValues(v value) string {
	switch v := v.(type) {
	case number:
		return fmt.Sprintf("%d to %d", v.min, v.max)
	case duration:
		return shortDuration(v.min) + " to " + shortDuration(v.max)
	case durationOrOff:
		return "0, or " + allowedValues(v.duration)
	case byCluster:
		return allowedValues(v.value)
	case tlsKey:
		return allowedValues(v.text)
	case spelled:
		return allowedValues(v.value)
	case size:
		return "0, or " + shortSize(v.min) + " to " + shortSize(v.max)
	case variables:
		return "map"
	case flag:
		return "`true`, `false`"
	case text:
		if words := allowedWords(v.rule); words != "" {
			return words
		}
		return "text"
	case list:
		if words := allowedWords(v.rule); words != "" {
			return "list of " + words
		}
	}
	return "list"
}

// allowedWords returns the words that a rule made by oneOf accepts, and "" for any other rule.
func allowedWords(r rule) string {
	_, err := r("????????????")
	_, words, found := strings.Cut(fmt.Sprint(err), "must be one of ")
	if !found {
		return ""
	}
	return "`" + strings.ReplaceAll(words, ", ", "`, `") + "`"
}

// meanings describes each key to operators. Links are relative to the directory docs.
var meanings = map[string]string{
	"cluster":   "The cluster's name, which is part of quorumd's keys in etcd. Default: the group's tag `quorumd:cluster`, or the name of the group. The platform `static` needs this key.",
	"role":      "A `member` runs etcd. A [`worker`](reboots.md#workers) only uses the lock and the lifecycle hooks.",
	"state_dir": "The directory of the agent's saved state. [The guard](install.md#install-the-guard) must have the same path.",

	"accepted_warnings": "The names of the [warnings that you accept](operate.md#accept-a-warning). Only `quorumd doctor` shows them.",

	"platform.kind":  "With `aws`, the nodes are the instances of an Auto Scaling group. With [`static`](machines.md), they are in a list, and the agent never contacts instance metadata. The other keys of this section are only for `static`.",
	"platform.nodes": "The nodes that run etcd, each as [`NAME=HOST`](machines.md#host-names-two-networks-and-nat), optionally with `client=HOST` and `local=IP`. A host is an IP address or a host name. The list must be the same on all of them.",
	"platform.srv":   "Instead of `platform.nodes`: the domain whose [SRV records](machines.md#a-list-in-dns) list the nodes.",
	"platform.size":  "How many nodes the SRV records must list. With `platform.nodes`, 0 means the length of that list.",
	"platform.self":  "This node's name. Default: the only node whose address is on this machine. A worker needs this key.",

	"etcd.unit":             "The systemd unit of etcd. On the platform `static`, `none` means that [another program owns etcd](kubernetes.md#what-the-agent-does), so the agent never starts or stops it, and never changes its members.",
	"etcd.version_command":  "A program, with its arguments, that prints etcd's version. Default: the agent [reads the version from the unit](upgrade.md#versions-of-etcd).",
	"etcd.endpoints":        "The client URLs to which the agent connects. Default: all members, the local one first. A worker needs this key, or one of the next two.",
	"etcd.discovery_srv":    "For workers: the domain whose SRV records list the members.",
	"etcd.discovery_tag":    "For workers: a tag of the members' Auto Scaling group, as `KEY` or `KEY=VALUE`.",
	"etcd.member_names":     "The host names of members that existed before quorumd, if their [certificates have no addresses](take-over.md#certificates-with-only-host-names).",
	"etcd.volume":           "The device name of etcd's own EBS volume in the launch template, such as `/dev/xvdf`. The agent formats the volume if it is blank, mounts it on `etcd.data_dir`, and lets it outlive the instance until other members have its writes. Only for members on AWS.",
	"etcd.data_dir":         "etcd's data directory. The agent saves this path for [the guard](install.md#install-the-guard).",
	"etcd.client_port":      "etcd's port for clients. All three ports must be the same on all members.",
	"etcd.peer_port":        "etcd's port for other members.",
	"etcd.metrics_port":     "etcd's port for metrics.",
	"etcd.username":         "The agent's user, if etcd's authentication is on.",
	"etcd.password_file":    "The file with the password of that user, in one line.",
	"etcd.ca_file":          "The CA of etcd's client port. This key turns on TLS for that port. See [your own certificates](tls.md#your-own-certificates-and-passwords).",
	"etcd.cert_file":        "The client certificate that the agent presents to etcd.",
	"etcd.key_file":         "The key of `cert_file`.",
	"etcd.server_cert_file": "The certificate that etcd presents to clients. Default: `cert_file`.",
	"etcd.server_key_file":  "The key of `server_cert_file`. Default: `key_file`.",
	"etcd.peer_ca_file":     "The CA for connections between members, and between agents. Set all three peer files, or none.",
	"etcd.peer_cert_file":   "The certificate for these connections.",
	"etcd.peer_key_file":    "The key of `peer_cert_file`.",
	"etcd.tls":              "[Turns TLS on or off](tls.md#turn-on-tls) in a running cluster. Without this key, each port with files has only TLS. A new cluster [needs TLS or `off`](tls.md#a-cluster-without-tls).",

	"etcd.compaction":        "How long etcd keeps old revisions. With 0, etcd never compacts. Without a value, a new cluster gets `1h`. See [etcd's settings](operate.md#settings-of-etcd).",
	"etcd.quota":             "The size of the database at which etcd refuses writes, such as `8GiB`. With 0, it is etcd's default of 2 GiB.",
	"etcd.corruption_checks": "Whether etcd's leader regularly compares the data of all members. Without a value, a new cluster gets `true`.",
	"etcd.environment":       "Further variables for etcd, such as `{ETCD_SNAPSHOT_COUNT: 10000}`. The agent refuses those that it manages itself.",

	"lifecycle.poll_interval":       "How often the agent reads instance metadata.",
	"lifecycle.launch_timeout":      "How long a new node with a problem of its own, such as a full disk, tries to join. Then it abandons the launch.",
	"lifecycle.launch_hook":         "The launch hook that the agent completes. Default: [the hook that is meant for the agent](groups.md#lifecycle-hooks), such as `quorumd-launch`.",
	"lifecycle.terminate_hook":      "The terminate hook that the agent completes. The default is chosen in the same way.",
	"lifecycle.replacement_timeout": "How long a leaving node waits until its replacement is a voter.",
	"lifecycle.lock_timeout":        "How long a leaving node waits for the lock. Then it leaves without the lock, if a quorum remains.",
	"lifecycle.zero_wait":           "How long the desired capacity must be zero before the last voter leaves.",
	"lifecycle.deadline_margin":     "The time that a leaving node reserves for its last steps. This long before its [deadline](how-it-works.md#when-an-instance-terminates), it stops waiting for other nodes.",

	"reboot.strategy":             "With `off`, the agent ignores all reboot sources. `quorumd reboot` and FleetLock clients, such as Zincati, still reboot the machine.",
	"reboot.group":                "For workers: the group of machines that share a lock. It must not be `members`.",
	"reboot.sources":              "The [sources](reboots.md#sources) that can require a reboot.",
	"reboot.windows":              "The [windows](reboots.md#windows) in which a reboot may begin. Default: always.",
	"reboot.exclusions":           "The [days](reboots.md#windows) on which no reboot begins, such as `2026-12-24..2027-01-01 Europe/Berlin`.",
	"reboot.pause_between":        "How long a node keeps the lock after it is healthy again.",
	"reboot.allow_small_clusters": "Also reboot with one or two voters, although etcd is down during the reboot.",
	"reboot.user_grace":           "The longest time that a reboot waits until users have logged out.",
	"reboot.required_units":       "Units that must be active, besides etcd, before a node counts as healthy after a reboot.",
	"reboot.sentinel_file":        "For the source `reboot-required`: a reboot is required while this file exists.",
	"reboot.sentinel_command":     "For the source `sentinel`: a program with its arguments. The exit code 0 requires a reboot.",
	"reboot.sentinel_interval":    "How often the agent runs `sentinel_command`.",
	"reboot.scheduled_event_lead": "For the source `scheduled-events`: how long before a reboot that EC2 has scheduled the agent warns about it.",
	"reboot.scripts_dir":          "The directory that contains `pre-reboot.d`, `post-reboot.d` and `abort-reboot.d` with your [scripts](reboots.md#scripts).",
	"reboot.script_timeout":       "The time limit of each script. All scripts of a directory together may take three times as long.",

	"defrag.free_percent": "The percentage of the database file that must be free before the agent [defragments](operate.md#defragment-etcd) it. With 0, the agent does so only on request.",
	"defrag.min_free_mib": "How many MiB of the database file must also be free.",
	"defrag.online":       "With `true`, the agent never stops etcd for a defragmentation. The member's clients then wait until it has ended.",
	"verify.every":        "How often the agents [compare the voters' data](restore.md#wrong-data). With 0, they also do not compare before a node joins, reboots or leaves, or after it has got a new database.",
	"verify.repair":       "With `automatic`, the agent [replaces its own member](restore.md#repair-a-member) if its data differs from that of the majority. With `ask`, it waits for `quorumd rejoin`. Next to kubeadm, it is always `ask`.",
	"defrag.windows":      "The [windows](reboots.md#windows) in which a defragmentation may begin. Default: always.",

	"endpoint.name": "The [DNS name](clients.md#a-name-for-clients) that the agents point to the voters.",
	"endpoint.zone": "The id of the Route 53 zone of that name.",
	"endpoint.ttl":  "The TTL of the record.",

	"image.parameter":     "The SSM parameter in which the agents keep the [image of new instances](production.md#image-of-new-instances) up to date.",
	"image.read_template": "Whether the agent reads the launch template for its warnings. That permission [shows all launch templates of the region](groups.md#role).",

	"certificates.ca":       "The SSM parameter with the CA and its key, or on the platform `static` [a file](tls.md#a-ca-in-a-file). With this key, the agents [issue all certificates](tls.md#certificates-that-the-agents-issue).",
	"certificates.kms_key":  "The ARN of the KMS key that encrypts the parameter, and that of `backup.encryption.key_parameter`. Default: the AWS managed key `aws/ssm`.",
	"certificates.dir":      "Where each node keeps `ca.pem`, `server.pem`, `peer.pem` and `gateway.pem`.",
	"certificates.lifetime": "How long a node's certificate is valid. The agent renews it after two thirds of this time.",
	"certificates.names":    "Further DNS names and IP addresses of etcd, such as those of a load balancer. A wildcard needs quotes: `\"*.example.com\"`. `endpoint.name` is always included.",

	"force_election.enabled":      "Whether the agents restart an etcd that has [no leader](runbook.md#no-leader) on their own.",
	"force_election.after":        "How long a majority of the members must have no leader before the agents restart etcd.",
	"force_election.pause":        "The time between the stop and the start of all members, in round 2 of a restart plan.",
	"force_election.cooldown":     "The time between two attempts. When a leader has existed for this long, the agents count the attempts from 0 again.",
	"force_election.max_attempts": "After this many failed attempts, the agents stop restarting etcd.",

	"recover.survivors": "What the remaining nodes do if [a majority is lost](restore.md#a-majority-is-lost). With `always`, a recovery also continues without the damaged part of a stored log.",
	"recover.snapshot":  "Which backups new nodes restore on their own if [all nodes are lost](restore.md#all-nodes-are-lost).",

	"backup.url":              "The place for [backups](backups.md): `s3://BUCKET/PREFIX` or `file:///DIRECTORY`. Default: no backups.",
	"backup.every":            "How often an agent uploads a snapshot, if the data has changed.",
	"backup.compress":         "Whether the agents compress new backups with zstd.",
	"backup.rate":             "How many bytes of a snapshot an agent reads from etcd in a second, before the compression. A faster backup delays writes more. 0 means no limit.",
	"backup.keep":             "How many of the newest backups [stay](backups.md#delete-old-backups), but at least two. Without this key and the next three, new backups get the default retention. With only `0` here, the agents delete no backup.",
	"backup.keep_hourly":      "For how many hours the last backup of each hour stays.",
	"backup.keep_daily":       "For how many days the last backup of each day stays.",
	"backup.keep_weekly":      "For how many weeks the last backup of each week stays.",
	"backup.log.every":        "How often an agent uploads the new entries of [the log of etcd](backups.md#back-up). 0 turns that off.",
	"backup.log.keep":         "For how long each moment can be restored. The agents [delete the older log](backups.md#delete-old-backups).",
	"backup.kms_key":          "The KMS key that encrypts the backups in S3: its ARN, its id, `alias/NAME`, or `aws/s3` for the AWS managed key. Default: the bucket's own encryption.",
	"backup.allow_plain_text": "Whether [a new remote store](backups.md#encrypt-the-backups) gets backups although they have no key.",
	"backup.aes256":           "Whether each upload requests S3's own encryption with a header, which the policy of a bucket can require. Not together with `backup.kms_key`.",
	"backup.virtual_hosts":    "Whether the bucket's name is in the host name of another S3 server (`AWS_ENDPOINT_URL_S3`), instead of the path.",

	"backup.encryption.key_file":      "The file with the private keys with which the nodes [encrypt the backups](backups.md#encrypt-the-backups). Default: no encryption on the node.",
	"backup.encryption.key_parameter": "The SSM parameter with these keys, instead of a file. The first agent creates it.",
	"backup.encryption.recipients":    "Further public keys that can decrypt each new backup, such as that of [an offline key](backups.md#keep-a-key-offline).",

	"listen.agents":      "The address on which other agents read this agent's status. The port must be the same on all nodes.",
	"listen.metrics":     "The address of `/metrics`, `/healthz` and the status page. It always uses plain HTTP.",
	"listen.status_page": "Whether that address also serves the status page, and its data at `/v1/status`.",
	"listen.fleetlock":   "The loopback address for [FleetLock](reboots.md#fleetlock) clients. `off` or an empty text turns FleetLock off.",
	"listen.control":     "The unix socket through which the commands reach the agent.",

	"listen.fleetlock_users": "The local users that may use FleetLock, by name or as a numeric id. A name that the system does not know has no effect. Without entries, every user may.",

	"systemd.system_dir":      "Where the agent writes permanent drop-ins for etcd's unit.",
	"systemd.runtime_dir":     "Where the agent writes drop-ins that disappear at the next boot.",
	"systemd.boot_id_file":    "The file with the boot id, by which the agent recognizes a reboot.",
	"systemd.machine_id_file": "The file with the machine id, by which the agent recognizes a copied disk.",
	"systemd.dmi_dir":         "The directory with the machine's ids from its firmware, for the same purpose.",

	"log.level":  "With `info`, the log has finished actions, and reasons that last over 5 s. With `debug`, it has everything.",
	"log.format": "`auto` selects `journal` under systemd, `text` on a terminal, and otherwise `json`.",
}
