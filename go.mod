module github.com/quorumd/quorumd

go 1.27.0

// staticcheck, pinned to one version for everyone.
tool honnef.co/go/tools/cmd/staticcheck

require (
	// Encrypts backups, in a format that the command age also reads.
	filippo.io/age v1.4.0
	// Reads the settings of Zincati and of container runtimes.
	github.com/BurntSushi/toml v1.6.0
	// Tests: checks that histories of the lock are linearizable.
	github.com/anishathalye/porcupine v1.3.1
	// AWS's own SDK: all requests to AWS. Keep its clients as concrete types, so that the
	// linker drops the operations that are not used.
	github.com/aws/aws-sdk-go-v2 v1.52.1
	github.com/aws/aws-sdk-go-v2/config v1.34.9
	github.com/aws/aws-sdk-go-v2/credentials v1.22.9
	github.com/aws/aws-sdk-go-v2/feature/ec2/imds v1.20.23
	github.com/aws/aws-sdk-go-v2/service/autoscaling v1.84.5
	github.com/aws/aws-sdk-go-v2/service/ec2 v1.358.3
	github.com/aws/aws-sdk-go-v2/service/route53 v1.76.6
	github.com/aws/aws-sdk-go-v2/service/s3 v1.119.8
	github.com/aws/aws-sdk-go-v2/service/servicequotas v1.43.12
	github.com/aws/aws-sdk-go-v2/service/ssm v1.86.6
	github.com/aws/aws-sdk-go-v2/service/sts v1.57.9
	github.com/aws/smithy-go v1.35.0
	// Units over D-Bus, and sd_notify.
	github.com/coreos/go-systemd/v22 v22.8.0
	// Ignition's own parser and rules of merging check an operator's file. Keep it at the version that Flatcar
	// has, as in test/deploy/ignition.
	github.com/coreos/ignition/v2 v2.24.0
	// Reads sizes such as 8GiB. etcd uses it, too.
	github.com/dustin/go-humanize v1.1.0
	github.com/godbus/dbus/v5 v5.2.4
	// Tests: compares whole values.
	github.com/google/go-cmp v0.7.0
	// zstd for backups, and the formats that restore unpacks. It needs no C compiler.
	github.com/klauspost/compress v1.21.1
	// Metrics.
	github.com/prometheus/client_golang v1.25.0
	// Reads the state of a process from /proc. The library for metrics needs this module, too.
	github.com/prometheus/procfs v0.23.0
	// Tests: runs the commands as scripts.
	github.com/rogpeppe/go-internal v1.16.0
	// Commands, help and completion, as operators know them from kubectl and etcdctl.
	github.com/spf13/cobra v1.10.2
	github.com/spf13/pflag v1.1.0
	// Reads the files within an Ignition file. Ignition uses it, too.
	github.com/vincent-petithory/dataurl v1.0.0
	// etcd's own storage: package rebuild reads logs and builds data with it. One version serves the data
	// of all supported versions. It adds 1.9 MB to the binary. No etcd server is linked: the modules in
	// test/world/etcd build its binaries for the demo and the tests.
	go.etcd.io/bbolt v1.5.1
	// etcd's own client: members, status, lock.
	go.etcd.io/etcd/api/v3 v3.7.5
	go.etcd.io/etcd/client/pkg/v3 v3.7.5
	go.etcd.io/etcd/client/v3 v3.7.5
	go.etcd.io/etcd/etcdutl/v3 v3.7.5
	go.etcd.io/etcd/pkg/v3 v3.7.5
	go.etcd.io/etcd/server/v3 v3.7.5
	go.etcd.io/raft/v3 v3.7.0
	// etcd's client requires this logger. It is turned off, because the agent's errors contain the same
	// information.
	go.uber.org/zap v1.28.0
	// The configuration. The YAML organization maintains it; it has a strict mode and line numbers.
	go.yaml.in/yaml/v3 v3.0.6
	// The SSH client of test/hosts/machine. etcd needs this module, too.
	golang.org/x/crypto v0.62.0
	// The rules for proxies, and the messages of the name server in test/world/clients. gRPC needs this
	// module, too.
	golang.org/x/net v0.65.0
	// errgroup waits for groups of goroutines.
	golang.org/x/sync v0.25.0
	// inotify for the file /run/reboot-required. Tests also use mounts and file locks.
	golang.org/x/sys v0.51.0
	// Dial options and error codes of etcd's client.
	google.golang.org/grpc v1.86.0
	google.golang.org/protobuf v1.36.12
	// The parser of shfmt: reads the script of "sh -c" in etcd's unit. Only its package syntax is linked.
	mvdan.cc/sh/v3 v3.15.0
)

require (
	filippo.io/hpke v0.4.0 // indirect
	github.com/aws/aws-sdk-go-v2/aws/protocol/eventstream v1.8.5 // indirect
	github.com/aws/aws-sdk-go-v2/internal/configsources v1.5.26 // indirect
	github.com/aws/aws-sdk-go-v2/internal/endpoints/v2 v2.8.26 // indirect
	github.com/aws/aws-sdk-go-v2/internal/v4a v1.5.26 // indirect
	github.com/aws/aws-sdk-go-v2/service/internal/accept-encoding v1.13.36 // indirect
	github.com/aws/aws-sdk-go-v2/service/internal/checksum v1.11.26 // indirect
	github.com/aws/aws-sdk-go-v2/service/internal/presigned-url v1.14.26 // indirect
	github.com/aws/aws-sdk-go-v2/service/internal/s3shared v1.21.8 // indirect
	github.com/aws/aws-sdk-go-v2/service/signin v1.16.9 // indirect
	github.com/aws/aws-sdk-go-v2/service/sso v1.41.9 // indirect
	github.com/aws/aws-sdk-go-v2/service/ssooidc v1.46.9 // indirect
	github.com/beorn7/perks v1.0.1 // indirect
	github.com/cespare/xxhash/v2 v2.3.0 // indirect
	github.com/coreos/go-json v0.0.0-20230131223807-18775e0fb4fb // indirect
	github.com/coreos/go-semver v0.3.1 // indirect
	github.com/coreos/vcontext v0.0.0-20230201181013-d72178a18687 // indirect
	github.com/go-logr/logr v1.4.4 // indirect
	github.com/go-logr/stdr v1.2.2 // indirect
	github.com/golang-jwt/jwt/v5 v5.5.0 // indirect
	github.com/golang/protobuf v1.5.4 // indirect
	github.com/grpc-ecosystem/grpc-gateway/v2 v2.35.0 // indirect
	github.com/inconshreveable/mousetrap v1.1.0 // indirect
	github.com/jonboulle/clockwork v0.5.0 // indirect
	github.com/munnerz/goautoneg v0.0.0-20191010083416-a7dc8b61c822 // indirect
	github.com/pandatix/go-abnf v0.5.5 // indirect
	github.com/prometheus/client_model v0.6.3 // indirect
	github.com/prometheus/common v0.75.0 // indirect
	github.com/xiang90/probing v0.0.0-20221125231312-a49e3df8f510 // indirect
	go.opentelemetry.io/auto/sdk v1.2.2 // indirect
	go.opentelemetry.io/contrib/instrumentation/google.golang.org/grpc/otelgrpc v0.73.0 // indirect
	go.opentelemetry.io/otel v1.48.0 // indirect
	go.opentelemetry.io/otel/log v1.48.0 // indirect
	go.opentelemetry.io/otel/metric v1.48.0 // indirect
	go.opentelemetry.io/otel/trace v1.48.0 // indirect
	go.uber.org/multierr v1.11.0 // indirect
	golang.org/x/exp/typeparams v0.0.0-20261113113407-e3970619a1a4 // indirect
	golang.org/x/mod v0.44.0 // indirect
	golang.org/x/text v0.45.0 // indirect
	golang.org/x/time v0.16.0 // indirect
	golang.org/x/tools v0.54.0 // indirect
	google.golang.org/genproto/googleapis/api v0.0.0-20261221170044-6871568f69e5 // indirect
	google.golang.org/genproto/googleapis/rpc v0.0.0-20261221170044-6871568f69e5 // indirect
	honnef.co/go/tools v0.8.2 // indirect
	k8s.io/utils v0.0.0-20261209134722-0fdc4ec4e9cd // indirect
)
