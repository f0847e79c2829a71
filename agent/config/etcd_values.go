package config

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// These are common options of etcd by their type. An integer has the name of its unit.
var (
	etcdIntegers = map[string]string{
		"HEARTBEAT_INTERVAL": "milliseconds", "ELECTION_TIMEOUT": "milliseconds", "AUTH_TOKEN_TTL": "seconds",
		"QUOTA_BACKEND_BYTES": "bytes", "MAX_REQUEST_BYTES": "bytes", "SNAPSHOT_COUNT": "entries",
		"MAX_TXN_OPS": "operations", "MAX_WALS": "files", "MAX_CONCURRENT_STREAMS": "streams",
	}
	etcdBooleans = []string{"ENABLE_PPROF", "ENABLE_GRPC_GATEWAY", "ENABLE_LOG_ROTATION", "PRE_VOTE", "INITIAL_ELECTION_TICK_ADVANCE"}
)

// checkEtcdValues reports values in etcd.environment with which etcd does not start. etcd gets each
// value as it is written, and knows neither 100ms for a number nor yes for true. The mistake would
// only show at the next start of etcd, which can be weeks later.
func (l *loader) checkEtcdValues(vars map[string]string) {
	const key = "etcd.environment"
	for _, name := range slices.Sorted(maps.Keys(vars)) {
		option, value := strings.TrimPrefix(name, "ETCD_"), vars[name]
		if _, err := strconv.ParseInt(value, 0, 64); err != nil && etcdIntegers[option] != "" {
			l.tolerate(l.from[key], key, "etcd does not start with %s=%s: must be a number of %s, with only digits", name, value, etcdIntegers[option])
		}
		if _, err := strconv.ParseBool(value); err != nil && slices.Contains(etcdBooleans, option) {
			l.tolerate(l.from[key], key, "etcd does not start with %s=%s: must be true or false", name, value)
		}
	}
}
