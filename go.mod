module github.com/quorumd/quorumd

go 1.26.0

// staticcheck, pinned to one version for everyone.
tool honnef.co/go/tools/cmd/staticcheck

require (
	// Encrypts backups, in a format that the command age also reads.
	filippo.io/age v1.3.2
	// Reads the settings of Zincati and of container runtimes.
	github.com/BurntSushi/toml v1.4.1-0.20240526193622-a339e1f7089c
	// Tests: checks that histories of the lock are linearizable.
	github.com/anishathalye/porcupine v1.3.1
	// AWS's own SDK: all requests to AWS. Keep its clients as concrete types, so that the
	// linker drops the operations that are not used.
	github.com/aws/aws-sdk-go-v2 v1.47.7
	github.com/aws/aws-sdk-go-v2/config v1.33.15
	github.com/aws/aws-sdk-go-v2/credentials v1.20.15
	github.com/aws/aws-sdk-go-v2/feature/ec2/imds v1.20.7
	github.com/aws/aws-sdk-go-v2/service/autoscaling v1.79.4
	github.com/aws/aws-sdk-go-v2/service/ec2 v1.344.1
	github.com/aws/aws-sdk-go-v2/service/route53 v1.70.8
	github.com/aws/aws-sdk-go-v2/service/s3 v1.114.8
	github.com/aws/aws-sdk-go-v2/service/servicequotas v1.43.10
	github.com/aws/aws-sdk-go-v2/service/ssm v1.81.4
	github.com/aws/aws-sdk-go-v2/service/sts v1.51.8
	github.com/aws/smithy-go v1.28.8
	// Units over D-Bus, and sd_notify.
	github.com/coreos/go-systemd/v22 v22.7.0
	github.com/godbus/dbus/v5 v5.2.4
	// Ignition's own parser and rules of merging check an operator's file. Keep it at the version that Flatcar
	// has, as in test/deploy/ignition.
	github.com/coreos/ignition/v2 v2.24.0
	// Reads sizes such as 8GiB. etcd uses it, too.
	github.com/dustin/go-humanize v1.0.1
	// Tests: compares whole values.
	github.com/google/go-cmp v0.7.0
	// zstd for backups, and the formats that restore unpacks. It needs no C compiler.
	github.com/klauspost/compress v1.20.1
	// Metrics.
	github.com/prometheus/client_golang v1.25.0
	// Reads the state of a process from /proc. The library for metrics needs this module, too.
	github.com/prometheus/procfs v0.22.0
	// Tests: runs the commands as scripts.
	github.com/rogpeppe/go-internal v1.16.0
	// Commands, help and completion, as operators know them from kubectl and etcdctl.
	github.com/spf13/cobra v1.10.2
	github.com/spf13/pflag v1.0.10
	// Reads the files within an Ignition file. Ignition uses it, too.
	github.com/vincent-petithory/dataurl v1.0.0
	// etcd's own storage: package rebuild reads logs and builds data with it. One version serves the data
	// of all supported versions. It adds 1.9 MB to the binary. No etcd server is linked: the modules in
	// test/world/etcd build its binaries for the demo and the tests.
	go.etcd.io/bbolt v1.5.0
	// etcd's own client: members, status, lock.
	go.etcd.io/etcd/api/v3 v3.7.3
	go.etcd.io/etcd/client/pkg/v3 v3.7.3
	go.etcd.io/etcd/client/v3 v3.7.3
	go.etcd.io/etcd/etcdutl/v3 v3.7.3
	go.etcd.io/etcd/pkg/v3 v3.7.3
	go.etcd.io/etcd/server/v3 v3.7.3
	go.etcd.io/raft/v3 v3.7.0
	// etcd's client requires this logger. It is turned off, because the agent's errors contain the same
	// information.
	go.uber.org/zap v1.27.1
	// The configuration. The YAML organization maintains it; it has a strict mode and line numbers.
	go.yaml.in/yaml/v3 v3.0.6
	// The SSH client of test/hosts/machine. etcd needs this module, too.
	golang.org/x/crypto v0.58.0
	// The rules for proxies, and the messages of the name server in test/world/clients. gRPC needs this
	// module, too.
	golang.org/x/net v0.61.0
	// errgroup waits for groups of goroutines.
	golang.org/x/sync v0.24.0
	// inotify for the file /run/reboot-required. Tests also use mounts and file locks.
	golang.org/x/sys v0.49.0
	// Dial options and error codes of etcd's client.
	google.golang.org/grpc v1.83.2
	google.golang.org/protobuf v1.36.12
	// The parser of shfmt: reads the script of "sh -c" in etcd's unit. Only its package syntax is linked.
	mvdan.cc/sh/v3 v3.14.1
)

require (
	filippo.io/hpke v0.4.0 // indirect
	github.com/aws/aws-sdk-go-v2/aws/protocol/eventstream v1.7.26 // indirect
	github.com/aws/aws-sdk-go-v2/internal/configsources v1.5.10 // indirect
	github.com/aws/aws-sdk-go-v2/internal/endpoints/v2 v2.8.10 // indirect
	github.com/aws/aws-sdk-go-v2/internal/v4a v1.5.10 // indirect
	github.com/aws/aws-sdk-go-v2/service/internal/accept-encoding v1.13.24 // indirect
	github.com/aws/aws-sdk-go-v2/service/internal/checksum v1.11.11 // indirect
	github.com/aws/aws-sdk-go-v2/service/internal/presigned-url v1.14.10 // indirect
	github.com/aws/aws-sdk-go-v2/service/internal/s3shared v1.20.10 // indirect
	github.com/aws/aws-sdk-go-v2/service/signin v1.12.3 // indirect
	github.com/aws/aws-sdk-go-v2/service/sso v1.39.3 // indirect
	github.com/aws/aws-sdk-go-v2/service/ssooidc v1.44.3 // indirect
	github.com/beorn7/perks v1.0.1 // indirect
	github.com/cespare/xxhash/v2 v2.3.0 // indirect
	github.com/coreos/go-json v0.0.0-20230131223807-18775e0fb4fb // indirect
	github.com/coreos/go-semver v0.3.1 // indirect
	github.com/coreos/vcontext v0.0.0-20230201181013-d72178a18687 // indirect
	github.com/go-logr/logr v1.4.4 // indirect
	github.com/go-logr/stdr v1.2.2 // indirect
	github.com/golang-jwt/jwt/v5 v5.3.1 // indirect
	github.com/golang/protobuf v1.5.4 // indirect
	github.com/grpc-ecosystem/grpc-gateway/v2 v2.29.0 // indirect
	github.com/inconshreveable/mousetrap v1.1.0 // indirect
	github.com/jonboulle/clockwork v0.5.0 // indirect
	github.com/munnerz/goautoneg v0.0.0-20191010083416-a7dc8b61c822 // indirect
	github.com/prometheus/client_model v0.6.3 // indirect
	github.com/prometheus/common v0.72.0 // indirect
	github.com/xiang90/probing v0.0.0-20221125231312-a49e3df8f510 // indirect
	go.opentelemetry.io/auto/sdk v1.2.1 // indirect
	go.opentelemetry.io/contrib/instrumentation/google.golang.org/grpc/otelgrpc v0.68.0 // indirect
	go.opentelemetry.io/otel v1.45.0 // indirect
	go.opentelemetry.io/otel/metric v1.45.0 // indirect
	go.opentelemetry.io/otel/trace v1.45.0 // indirect
	go.uber.org/multierr v1.11.0 // indirect
	golang.org/x/exp/typeparams v0.0.0-20231108232855-2478ac86f678 // indirect
	golang.org/x/mod v0.41.0 // indirect
	golang.org/x/text v0.43.0 // indirect
	golang.org/x/time v0.15.0 // indirect
	golang.org/x/tools v0.51.0 // indirect
	google.golang.org/genproto/googleapis/api v0.0.0-20260803160001-6ac0973c030d // indirect
	google.golang.org/genproto/googleapis/rpc v0.0.0-20260803160001-6ac0973c030d // indirect
	honnef.co/go/tools v0.8.2 // indirect
	k8s.io/utils v0.0.0-20260108192941-914a6e750570 // indirect
)
