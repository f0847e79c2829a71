package config

import (
	"maps"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/model"
)

func TestEtcdSettings(t *testing.T) {
	const checks = "etcd: {corruption_checks: true}"
	current := map[string]string{"ETCD_CORRUPT_CHECK_TIME": "3h", "ETCD_FEATURE_GATES": "CompactHashCheck=true"}
	for _, tt := range []struct {
		name, yaml, version string
		env                 []string
		want                map[string]string
	}{
		{"no key is set", "", "3.6.16", nil, map[string]string{}},
		{"all keys are off", "etcd:\n  compaction: 0\n  quota: 0\n  corruption_checks: false\n  environment:\n", "3.6.16", nil, map[string]string{}},
		{"compaction and quota", "etcd: {compaction: 90m, quota: 8GiB}", "3.5.35", nil, map[string]string{
			"ETCD_AUTO_COMPACTION_MODE": "periodic", "ETCD_AUTO_COMPACTION_RETENTION": "1h30m", "ETCD_QUOTA_BACKEND_BYTES": "8589934592"}},
		{"a quota in bytes", "etcd: {quota: 8000000000}", "3.6.16", nil, map[string]string{"ETCD_QUOTA_BACKEND_BYTES": "8000000000"}},
		{"checks of 3.5", checks, "3.5.35", nil, map[string]string{
			"ETCD_EXPERIMENTAL_CORRUPT_CHECK_TIME": "3h", "ETCD_EXPERIMENTAL_COMPACT_HASH_CHECK_ENABLED": "true"}},
		{"checks of 3.6", checks, "3.6.0", nil, current},
		{"checks of an unknown version", checks, "", nil, current},
		{"checks and other features", "etcd: {corruption_checks: true, environment: {ETCD_FEATURE_GATES: InitialCorruptCheck=true}}", "3.7.3", nil, map[string]string{
			"ETCD_CORRUPT_CHECK_TIME": "3h", "ETCD_FEATURE_GATES": "InitialCorruptCheck=true,CompactHashCheck=true"}},
		{"compaction by revision", "etcd: {environment: {ETCD_AUTO_COMPACTION_MODE: revision, ETCD_AUTO_COMPACTION_RETENTION: 1000, ETCD_PRE_VOTE: true}}", "3.6.16", nil, map[string]string{
			"ETCD_AUTO_COMPACTION_MODE": "revision", "ETCD_AUTO_COMPACTION_RETENTION": "1000", "ETCD_PRE_VOTE": "true"}},
		{"from a variable", "etcd: {environment: {ETCD_METRICS: extensive}}", "3.6.16", []string{"QUORUMD_ETCD_ENVIRONMENT=ETCD_CIPHER_SUITES=a,b; ETCD_AUTH_TOKEN=jwt,ttl=5m;"}, map[string]string{
			"ETCD_CIPHER_SUITES": "a,b", "ETCD_AUTH_TOKEN": "jwt,ttl=5m"}},
	} {
		c, _, err := Parse("q.yaml", []byte(tt.yaml), tt.env)
		if err != nil {
			t.Fatalf("%s: %v", tt.name, err)
		}
		version, _ := model.ParseVersion(tt.version)
		got := map[string]string{}
		for _, s := range c.Etcd.Settings(version) {
			maps.Copy(got, s.Variables)
		}
		if d := cmp.Diff(tt.want, got); d != "" {
			t.Errorf("%s: etcd's variables (-want +got):\n%s", tt.name, d)
		}
	}
}

func TestEtcdSettingsErrors(t *testing.T) {
	for yaml, want := range map[string]string{
		"etcd: {compaction: 1}":                               "the unit is missing, so write 1m or 1h or 1d, or 0",
		"etcd: {compaction: 1ms}":                             "etcd.compaction: invalid duration 1ms: must be from 1m to 8760h, or 0",
		"etcd: {quota: 8}":                                    `etcd.quota: invalid size "8": must be 0, or from 16MiB to 1024GiB`,
		"etcd: {quota: -1}":                                   `invalid size "-1": must be 0, or from`,
		"etcd: {quota: 17179869185GiB}":                       "must be 0, or from", // 1 GiB after an overflow
		"etcd: {quota: '1,5GiB'}":                             `invalid size "1,5GiB": must be 0, or from`,
		"etcd: {environment: [ETCD_A=1]}":                     "etcd.environment: is a list: must be a map",
		"etcd: {environment: {ETCD_A: [1]}}":                  "line 1: is a list: must be a text",
		"etcd: {environment: {ETCD_A: ''}}":                   "ETCD_A has no value",
		`etcd: {environment: {ETCD_A: "a\nb"}}`:               "must contain only printable characters",
		"etcd: {environment: {ETCD_A: 1, ETCD_A: 2}}":         "ETCD_A is set twice",
		"etcd: {environment: {snapshot-count: 1}}":            `invalid name "snapshot-count": must be ETCD_ and a flag`,
		"etcd:\n  environment:\n    ETCD_NAME: a":             "q.yaml:2: etcd.environment: line 3: ETCD_NAME must not be set, because the agent manages",
		"etcd: {environment: {ETCD_WAL_DIR: /w}}":             "ETCD_WAL_DIR must not be set",
		"etcd: {environment: {ETCD_CONFIG_FILE: /c}}":         "ETCD_CONFIG_FILE must not be set",
		"etcd: {environment: {ETCD_IMAGE_TAG: v3.7.3}}":       "ETCD_IMAGE_TAG must not be set",
		"etcd: {environment: {ETCD_FORCE_NEW_CLUSTER: true}}": "ETCD_FORCE_NEW_CLUSTER must not be set",

		"etcd: {compaction: 1h, environment: {ETCD_AUTO_COMPACTION_MODE: revision}}":                 "ETCD_AUTO_COMPACTION_MODE sets the same option of etcd as etcd.compaction",
		"etcd: {corruption_checks: true, environment: {ETCD_EXPERIMENTAL_CORRUPT_CHECK_TIME: 1h}}":   "the same option of etcd as etcd.corruption_checks",
		"etcd: {corruption_checks: true, environment: {ETCD_FEATURE_GATES: CompactHashCheck=false}}": "the same option of etcd as etcd.corruption_checks",
		"etcd: {environment: {ETCD_MEMORY_MLOCK: true, ETCD_EXPERIMENTAL_MEMORY_MLOCK: true}}":       "ETCD_MEMORY_MLOCK sets the same option of etcd as ETCD_EXPERIMENTAL_MEMORY_MLOCK",
		"certificates: {ca: /ca}\netcd: {environment: {ETCD_PEER_CERT_ALLOWED_HOSTNAME: a}}":         "the same option of etcd as certificates.ca",
		"role: worker\netcd: {discovery_tag: a, quota: 1GiB}":                                        "etcd.quota: is only for members",
	} {
		if _, _, err := Parse("q.yaml", []byte(yaml), nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got the error %v, want one that contains %q", yaml, err, want)
		}
	}
}
