package config

import (
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// readOne reads one key alone, so that no rule for a combination of keys applies. It returns the
// value as `quorumd config` shows it.
func readOne(key, written string) (string, *loader) {
	c := Default()
	l := newLoader(&c, "q.yaml")
	l.applyYAML(key + ": " + written + "\n")
	l.checkDoubtful(c)
	return l.fields[key].val.String(), l
}

// spellings has, for each key and value, the ways to write it. A vertical bar separates them.
var spellings = []struct{ key, want, written string }{
	{"certificates.lifetime", "720h", `30d | 30 days | 30D | 4w 2d | 4 weeks 2 days | 720 Hours | " 720h "`},
	{"certificates.lifetime", "8760h", `1y | 1 year`},
	{"backup.every", "15m", `15 min | 15min | 15 Minutes | 15 m | 0.25h | .25 hr | 900 sec | 900S`},
	{"backup.every", "1h30m", `1h 30m | 1H30M | 1 hour 30 mins`},
	{"lifecycle.poll_interval", "500ms", `500 ms | 500MS | 0.5 seconds`},
	{"etcd.compaction", "0s", `0 | 0s | 0 days | off | never | false`},
	{"endpoint.ttl", "1m", `60 | "60" | 60s | 1 min`},
	{"etcd.quota", "1GiB", `1GiB | 1 GiB | 1gib | 1Gi | 1024MiB | 1048576 KiB | 1073741824`},
	{"etcd.quota", "1536MiB", `1.5GiB`},
	{"etcd.quota", "8000000000", `8GB | 8G | 8000 mb`},
	{"defrag.min_free_mib", "1024", `1024 | 1GiB | 1024 MiB`},
	{"defrag.free_percent", "50", `50% | 50 % | "50"`},
	{"etcd.client_port", "12379", `"12379" | " 12379"`},
	{"force_election.enabled", "false", `off | no | No | OFF | n | False | "false" | 0 | disabled`},
	{"backup.aes256", "true", `on | yes | Y | TRUE | 1 | enabled`},
	{"reboot.strategy", "off", `off | OFF | false | "false" | no | none | disabled`},
	{"recover.survivors", "off", `false | Off`},
	{"role", "worker", `Worker | WORKER`},
	{"log.level", "warn", `WARN | warning | Warning`},
	{"cluster", "007", `007`},
	{"cluster", "1.10", `1.10`},
	{"cluster", "Prod", `Prod`},
	{"etcd.data_dir", "/var/lib/etcd", `/var/lib/etcd/ | /var/lib//etcd | /var/lib/etcd/.`},
	{"etcd.data_dir", "/link/../etcd", `/link/../etcd`},
	{"etcd.ca_file", "/etc/etcd/ca.pem", `/etc/etcd//ca.pem`},
	{"etcd.unit", "etcd.service", `etcd | etcd.SERVICE | "etcd.service "`},
	{"etcd.unit", "etcd@Main.service", `etcd@Main`},
	{"reboot.required_units", "docker.service,app.v2.service,a.target", `[docker, app.v2, a.target, docker.service] | docker, app.v2, a.target`},
	{"reboot.sources", "update-engine", `update-engine | Update_Engine | [UPDATE-ENGINE]`},
	{"reboot.sources", "", `[] | ""`},
	{"listen.fleetlock_users", "root,981", `[root, 981] | root,981`},
	{"reboot.sentinel_command", "/bin/check -n 1 true", `/bin/check -n 1 true | [/bin/check, -n, 1, true]`},
	{"etcd.version_command", "/bin/etcd,-v,-v", `[/bin/etcd, -v, -v]`},
	{"etcd.endpoints", "http://A:1", `HTTP://A:1 | [http://A:1]`},
	{"listen.metrics", ":9000", `9000 | "9000" | "*:9000"`},
	{"listen.fleetlock", "127.0.0.1:9000", `9000 | localhost:9000`},
	{"listen.fleetlock", "", `off | false | ""`},
	{"endpoint.name", "etcd.example.com", `etcd.example.com. | Etcd.Example.COM`},
	{"etcd.discovery_srv", "example.com.", `Example.com.`},
	{"endpoint.zone", "Z01AB", `/hostedzone/Z01AB | z01ab | hostedzone/Z01AB`},
	{"certificates.names", "a.example.com", `a.example.com. | [A.example.com, a.example.com., ""]`},
	{"certificates.names", "10.0.0.200,fd00::1,*.example.com", `[10.0.0.200, "[FD00:0::1]", "*.Example.com."]`},
	{"certificates.kms_key", "", `aws/ssm | alias/aws/ssm`},
	{"backup.kms_key", "alias/aws/s3", `aws/s3 | alias/aws/s3`},
	{"backup.kms_key", "1234abcd-12ab-34cd-56ef-1234567890ab", `key/1234abcd-12ab-34cd-56ef-1234567890ab`},
	{"backup.url", "s3://backups/Env=prod/a b/50%/ä+(1)?#*", `s3://backups/Env=prod/a b/50%/ä+(1)?#* | "S3://backups/Env=prod/a b/50%/ä+(1)?#* "`},
	{"backup.url", "file:///srv/Backups", `/srv/Backups | FILE:///srv/Backups`},
	{"backup.url", "", `off | false`},
	{"reboot.windows", "sat 23:00 1h30m UTC", `[{days: Sat, start: "23:00", length: 90 min, time_zone: utc}] | {Days: [SATURDAY], Start: 11 PM, Length: 1.5h}
		| Sat 23:00:00 1h 30m | [sa 11:00 pm 90 minutes Utc]`},
	{"reboot.windows", "mon-fri 02:00 4h America/New_York", `Monday-Friday 2:00 4h america/new_york | Mon..Fri 2am 4h AMERICA/NEW_YORK | weekdays 02:00 4 hours America/New_York
		| {days: "mon, tues, Wed - Fri", start: 2:00, length: 4h, time-zone: America/New_York}`},
	{"defrag.windows", "sat,sun 02:00 4h Etc/UTC; mon-sun 03:00 1h US/Eastern", `weekend 2:00 4h etc/utc; daily 3:00 1h us/eastern`},
}

// TestSpellings checks that each spelling gives the right value, in the file and in a variable.
func TestSpellings(t *testing.T) {
	for _, tt := range spellings {
		for written := range strings.SplitSeq(tt.written, "|") {
			written = strings.TrimSpace(written)
			got, l := readOne(tt.key, written)
			if problems := len(l.errs) + len(l.mistakes) + len(l.warnings); got != tt.want || problems > 0 {
				t.Errorf("%s: %s is read as %q, want %q; problems: %v %v %v", tt.key, written, got, tt.want, l.errs, l.mistakes, l.warnings)
			}
			var doc yaml.Node
			if err := yaml.Unmarshal([]byte(written), &doc); err != nil || !single(doc.Content[0]) {
				continue
			}
			c := Default()
			l = newLoader(&c, "")
			f := l.fields[tt.key]
			// A file of variables from Windows leaves a carriage return at the end of each value.
			if l.applyEnviron([]string{f.env() + "=" + doc.Content[0].Value + "\r"}); f.val.String() != tt.want || l.errs != nil {
				t.Errorf("%s=%s is read as %q, want %q; errors: %v", f.env(), written, f.val, tt.want, l.errs)
			}
		}
	}
}

// TestNoGuess checks that a value with several possible meanings, or none, is an error.
func TestNoGuess(t *testing.T) {
	for key, all := range map[string]string{
		"backup.every":          `15 | 15M | 1 month | 1,5h | 1h 30 | d | 999999999999999999999d`,
		"etcd.quota":            `1,5GiB | 8 | 8 gigs`,
		"defrag.free_percent":   `0.5 | 100%`,
		"etcd.unit":             `etcd.socket | etcd.servce | false | "" | etcd member | etcd.`,
		"reboot.required_units": `none | [a.path]`,
		"reboot.strategy":       `true | on`,
		"lifecycle.launch_hook": `false | !Ref Hook`,
		"endpoint.zone":         `internal | example.com | /hostedzone/`,
		"backup.url":            `s3://Backups/etcd | s3://backups/a%20b | s3://backups//etcd | "s3://backups/a\u200bb"`,
		"reboot.windows":        `s 2:00 1h | sat 2 1h | sat 2:00:30 1h | sat 2:00 1h local | sat 2:00 pm`,
	} {
		for written := range strings.SplitSeq(all, " | ") {
			if got, l := readOne(key, written); len(l.errs) != 1 {
				t.Errorf("%s: %s is read as %q with the errors %v, want one error", key, written, got, l.errs)
			}
		}
	}
}

// TestAcceptedByRelease checks files with which a release has started. The agent must still start,
// with the same value, and tell the operator what is wrong.
func TestAcceptedByRelease(t *testing.T) {
	for _, tt := range []struct{ file, key, want, mistake, warning string }{
		{"reboot.strategy: \"off\"\nreboot:\n  strategy: lock\n", "reboot.strategy", "lock", "q.yaml:3: reboot.strategy: is already set at line 1, and that value has no effect", ""},
		{"lifecycle: {poll: 2s}\nlifecycle.poll: 3s\n", "lifecycle.poll_interval", "3s", "q.yaml:2: lifecycle.poll_interval: is already set at line 1", ""},
		{"log: {level: warn}\nlog.level: warn\n", "log.level", "warn", "", "q.yaml:2: log.level: is already set at line 1"},
		{"backup: {kms_key: AES256}", "backup.kms_key", "AES256", "set backup.aes256 to true", ""},
		{"backup: {kms_key: 'aws:kms'}", "backup.kms_key", "aws:kms", "write alias/aws/s3", ""},
		{"backup: {kms_key: none}", "backup.kms_key", "none", "remove this line", ""},
		{"backup: {kms_key: etcd}", "backup.kms_key", "etcd", "", "write alias/etcd"},
		{"backup: {url: 's3://backups/" + strings.Repeat("a", 1000) + "'}", "backup.url", "s3://backups/" + strings.Repeat("a", 1000), "at most 900", ""},
		{"endpoint: {name: 10.0.0.1, zone: Z1}", "endpoint.name", "10.0.0.1", "must be a DNS name", ""},
		{"certificates: {names: [10.0.0.256]}", "certificates.names", "10.0.0.256", "invalid address", ""},
		{"etcd: {version_command: [/bin/etcd --version]}", "etcd.version_command", "/bin/etcd --version", "", "put commas between the words"},
		{"cluster: 'prod '", "cluster", "prod ", "", "a space at an end"},
		{"cluster: “prod”", "cluster", "“prod”", "", "a curved quote (U+201C)"},
		{"state_dir: /var/lib/q\u00a0", "state_dir", "/var/lib/q\u00a0", "", "a no-break space (U+00A0)"},
	} {
		r, err := ParseResult("q.yaml", []byte(tt.file), nil)
		if got := newLoader(&r.Config, "").fields[tt.key].val.String(); err != nil || got != tt.want {
			t.Errorf("%q: got the value %q and the error %v, want %q", tt.file, got, err, tt.want)
		}
		for _, said := range [][2]string{{r.Mistakes.Error(), tt.mistake}, {r.Warnings.Error(), tt.warning}} {
			if got, want := said[0], said[1]; !strings.Contains(got, want) || want == "" && got != "" {
				t.Errorf("%q: got the message %q, want %q", tt.file, got, want)
			}
		}
	}
}
