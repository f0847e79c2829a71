# The parts of make ci, check, check-systems and sweep. The Makefile includes this file, so each part also runs
# alone, in the top of the repository. For example: make faults RUN=TestFaults/matrix/leaving

# The tags of all long tests.
ALL_TAGS := $(TAGS),e2e,faults,power,packages,robustness,systems,terraform
# make size fails above this number of bytes. It is an alarm: if a client of the AWS SDK becomes an
# interface value, the linker keeps all of its operations, and the binary grows by 30 MB.
SIZE    := 50000000
# The number of histories that make lock-histories checks.
HISTORIES ?= 1000
# The number of seeds on the platform static. Each of them simulates three days.
STATIC_SEEDS ?= $(SEEDS)
# How long make fuzz runs each fuzz test.
FUZZTIME ?= 40s
# The newest version of each supported minor version of etcd, oldest first. Each version has a
# directory in test/world/etcd.
ETCDS   := 3.5 3.6 3.7
# An older version, which Flatcar starts by default. Only etcd-versions tests it.
FLATCAR := 3.5.16
# The file to which make faults writes its results.
REPORT  ?= bin/faults.md

.PHONY: macos-check arm64-check compile fleet-programs etcds try-check replay etcd-versions lock-histories sim race e2e
.PHONY: package-check e2e-repeat systems-check clients soak minio-check namespace-check kubeadm-check faults restores histories
.PHONY: tls-rounds power machine-check coreos-check robustness upgrade fuzz cloud-config-check emulator-check terraform-check
.PHONY: fmt vet staticcheck size

# Compiles for macOS. No test runs there.
macos-check: bin/quorumd-darwin-amd64 bin/quorumd-darwin-arm64
	GOOS=darwin GOARCH=arm64 $(GO) build -o /dev/null ./test/trial/aws-trial

# Runs the agent for arm64 in an emulator, through a join, a backup and a leave.
arm64-check: bin/quorumd-linux-arm64 etcd
	qemu=$$(test/tools/qemu-arm64.sh) && \
	$(TEST) $(TAGS),faults,systems -vet=off -count=1 -timeout 60m -v -run '^TestArm64$$' ./test/fleets/faults -qemu "$$qemu" -quorumd "$(abspath $<)"

# Compiles all packages and their tests, also for the agent with short waits, and builds etcd.
compile: etcds
	@$(GO) list $(ALL_TAGS) -export -test -deps ./... >/dev/null
	@$(GO) list $(TAGS),shortwaits -export -deps ./cmd/quorumd >/dev/null

# Builds the other programs that fleets run: the earlier releases, an agent with short waits, an etcd with
# a changeable clock, and an S3 server.
fleet-programs: etcds
	$(TEST) $(TAGS),faults -count=1 -timeout 30m -run '^TestPrograms$$' ./test/fleets/faults ./test/releases

etcds:
	@for v in $(ETCDS); do test/world/etcd/build.sh $$v >/dev/null || exit 1; done

# Types that page.
try-check: etcd
	$(TEST) $(TAGS),faults -count=1 -timeout 20m -v -run '^TestGettingStarted$$' ./cmd/quorumd-demo

# Prints the transcript of one seed of the simulator. For example: make replay FLAGS='-seed 4711'
replay:
	$(GO) test -vet=off -v -run '^TestSeeds$$' ./test/sim $(FLAGS)

# Tests the packages that use etcd or read its data directory, with every supported version of etcd
# except 3.6, which make test-all uses.
# It skips the version FLATCAR if the module proxy refuses it.
VERSIONS ?= $(filter-out 3.6,$(ETCDS)) $(FLATCAR)
etcd-versions:
	@for v in $(VERSIONS); do \
		[ $$v != $(FLATCAR) ] || test/tools/download.sh test/world/etcd/$$v || { [ $$? = 3 ] && continue; exit 1; }; \
		test/world/etcd/build.sh $$v || exit 1; \
		echo "etcd $$v:"; $(TEST) -vet=off -count=1 $(only) $(or $(PACKAGES),./agent/etcd $(addprefix ./agent/etcd/,datadir defrag grants rebuild)) -etcd $$v || exit 1; \
		$(TEST) -vet=off -count=1 ./agent/member/etcdunit -run TestSettingsWithEtcd -etcd-upgrade $$v,3.6 -etcd $$v || exit 1; \
		$(TEST) -vet=off -count=1 ./agent/member/sampler -run TestLogOfRealEtcd -etcd $$v || exit 1; \
		$(TEST) -vet=off -count=1 $(lanes) ./agent/backup/upload -run TestLog -etcd $$v || exit 1; \
		$(TEST) -vet=off -count=1 $(lanes) ./agent/tls/gateway ./test/fleets/gateway -etcd $$v || exit 1; \
	done

# Damages a backup store in each way and in each mode. make test-all runs only four seeds.
.PHONY: damaged-stores
DAMAGE_SEEDS ?= 24
damaged-stores: etcd
	$(TEST) ./agent/backup/upload $(or $(only),-run TestDamagedStore) -vet=off -count=1 -timeout 60m -damage-seeds $(DAMAGE_SEEDS)

# Checks that the lock is linearizable. In each history, 20 clients use the lock in parallel, while
# the test kills and pauses members and drops responses. make test-all checks only 20 histories.
lock-histories: etcd
	$(TEST) ./agent/etcd $(or $(only),-run TestHistories) -vet=off -count=1 -timeout 60m -v -histories $(HISTORIES)

# Simulates one day of a group with faults for each of SEEDS seeds. It does this three times: without
# a loss of the quorum, with such losses, and with the loss of all instances. It also simulates the
# platform static, with and without an owner of etcd. Another SEEDS seeds take turns with the
# combinations of these modes. make test-all simulates only a few seeds.
# The timeout is long, because in make check this target gets only what the fleets leave of the processors.
sim:
	$(TEST) ./test/sim $(or $(only),-run "^Test(Seeds|Recovery|Restore|Static|Owner|Advice|TLS|StaticTLS|CombinedModes|VolumeSeeds)$$") -count=1 -timeout 6h -seeds $(SEEDS) -from $(FROM) -static-seeds $(STATIC_SEEDS) $(FLAGS)

# Runs the tests with the race detector. The tests in UNRACED have no concurrent code, or would take
# ten times longer. The simulator uses one goroutine for each run, except in TestRealAgents.
#
# make ci tests the packages in CONCURRENT with the race detector, and those in OTHERS without it.
# make check tests all of them with it.
# CONCURRENT does not contain the package lifecycle, because this package needs the AWS SDK.
# Compiling the SDK for the race detector would take longer than the tests of the package.
CONCURRENT := $(addprefix ./,agent/daemon/loop agent/tls/certs agent/api/control agent/etcd agent/api/fleetlock agent/host agent/api/peer test/kit/bubble units)
ALL    = $(filter-out ./test/sim,$(patsubst github.com/quorumd/quorumd/%,./%,$(shell $(GO) list ./...)))
OTHERS = $(filter-out $(CONCURRENT),$(ALL))
UNRACED := Variants|Histories|InBrowser
race: etcd
	CGO_ENABLED=1 $(TEST) -vet=off -race -timeout $(TIMEOUT) -skip '^Test($(ELSEWHERE)|$(UNRACED))$$' $(only) $(or $(PACKAGES),$(ALL))
	$(if $(PACKAGES)$(RUN),,CGO_ENABLED=1 $(TEST) -vet=off -race -run TestRealAgents ./test/sim)

# -parallel can be high, because a test starts its hosts only when the processors are free
# (test/kit/freecpu).
e2e: bin/quorumd etcd
	@test "$$(id -u)" = 0 || { echo 'make e2e needs root: it boots real systemd hosts in network namespaces (try: sudo make e2e)'; exit 1; }
	$(TEST) $(TAGS),e2e -vet=off -count=1 -p 3 -parallel 64 -timeout 90m -v -skip '^Test($(ELSEWHERE))$$' $(only) $(or $(PACKAGES),./test/world/systemdlab ./test/hosts/e2e ./cloud-config)

# The build of the packages needs mksquashfs.
install_squashfs = @command -v mksquashfs >/dev/null || { apt-get update -q && apt-get install -y -q --no-install-recommends squashfs-tools; }

# Runs the manual's commands for the .deb, the system extension, an installation by hand and the
# platform static. It builds the packages only for this machine's architecture.
package-check: etcd
	@test "$$(id -u)" = 0 || { echo 'make package-check needs root: it boots real systemd hosts (try: sudo make package-check)'; exit 1; }
	$(install_squashfs)
	$(TEST) $(TAGS),e2e,packages -count=1 -timeout 120m -v $(or $(only),-run '^Test(Package|Extension|ByHand|Static|SafeDefaults)') ./test/hosts/e2e

# Runs the three journeys N times, to find out whether one fails sometimes.
N ?= 10
e2e-repeat: bin/quorumd etcd
	$(GO) test $(TAGS),e2e -count=$(N) -run TestJourney -parallel 3 -timeout 3h -v ./test/hosts/e2e

# Boots the user data with the real Ignition and cloud-init, and runs etcd with Docker and podman. The
# first run builds a second file system for the hosts, with 750 MB of Debian's packages.
systems-check: etcds
	test/world/systemdlab/prepare.sh --full
	@test/world/iam/prepare.sh || test $$? = 3
	@test/deploy/ignition/build.sh >/dev/null
	@test/deploy/ignition/butane.sh >/dev/null
	$(TEST) $(TAGS),e2e,systems -count=1 -timeout 180m -v $(or $(only),-run '^TestSystems') ./test/hosts/e2e $(FLAGS)

# Runs real clients with the settings of docs/clients.md. STAGES selects some of the changes of the
# cluster. For example: make clients STAGES=recovery,reboots
# prepare.sh exits with 3 if micromamba is not installed. The check is then skipped.
clients: etcd
	@test/world/clients/prepare.sh >/dev/null || { test $$? = 3; exit; }; \
	$(TEST) $(TAGS),e2e,systems -count=1 -timeout $(if $(STEADY),0,40m) -v $(or $(only),-run '^TestClients') ./test/hosts/e2e -stages '$(STAGES)' -steady $(or $(STEADY),0)

# Lets two real Prometheus servers watch a cluster through 40 minutes of events, for two seeds at the same time.
# SCENES selects some of the events. For example: make soak RUN=TestSoak/1 SCENES=spot,majority
# The hosts' disks are in SOAK_DISKS, because a slow sync of a shared disk would be an event of its own.
SOAK_DISKS ?= /dev/shm
soak: etcd
	@test/world/moto/prepare.sh >/dev/null || { test $$? = 3; exit; }; \
	prometheus=$$(test/tools/unpack.sh prometheus prometheus promtool) && \
	$(TEST) $(TAGS),e2e,systems -vet=off -count=1 -parallel 2 -timeout 90m -v -exec 'env TMPDIR=$(SOAK_DISKS) QUORUMD_LAB_ENV=GOMAXPROCS=1' \
		$(or $(only),-run '^TestSoak$$') ./test/hosts/e2e -prometheus "$$prometheus" -scenes '$(SCENES)'

# Uploads, checks and restores backups with a real MinIO, in a network namespace that has only loopback.
# conda.sh exits with 3 if micromamba is not installed. The check is then skipped.
minio-check: etcd
	@test/tools/conda.sh minio minio-server=2025.01.20.14.49.07 >/dev/null || { test $$? = 3; exit; }; \
	$(TEST) $(TAGS),systems -count=1 -timeout 20m -v -exec $(abspath test/world/s3proc/isolated.sh) -run '^TestMinIO$$' ./agent/backup/upload $(FLAGS)

# Makes mistakes in a real Kubernetes, such as deleting a namespace, and follows the manual to undo them.
namespace-check: bin/quorumd etcd
	@dir=$$(test/world/clients/prepare.sh) || { test $$? = 3; exit; }; \
	$(TEST) $(TAGS),faults -count=1 -timeout 20m -v -run 'TestFaults/matrix/a_namespace_of_Kubernetes' ./test/fleets/faults \
		-quorumd "$(abspath bin/quorumd)" -apiserver "$$dir/kubernetes/bin/kube-apiserver"

# Follows docs/kubernetes.md next to the etcd of a real kubeadm, and tries the table of docs/security.md there.
kubeadm-check: etcd
	$(install_squashfs)
	@test/world/clients/prepare.sh >/dev/null || { test $$? = 3; exit; }; \
	$(TEST) $(TAGS),e2e,packages -count=1 -timeout 40m -v $(or $(only),-run '^TestKubeadm') ./test/hosts/e2e

# Tests real agents and real etcd on this machine, without root. The tests kill an agent after each
# action, and inject many other faults.
faults: bin/quorumd etcds
	$(TEST) $(TAGS),faults -vet=off -count=1 -timeout 90m -v $(only) $(or $(PACKAGES),./test/fleets/faults) -report "$(abspath $(REPORT))" $(FLAGS)

# Interrupts, repeats and mixes the steps of quorumd restore, with RESTORES seeds. It needs no root.
RESTORES ?= 10
restores: etcd
	$(TEST) $(TAGS),faults -vet=off -count=1 -parallel 64 -timeout 90m -v $(only) ./test/fleets/restores -seeds $(RESTORES) $(FLAGS)

# Compares quorumd backup history with the clients' record after random events, with HISTORY_SEEDS seeds. It needs no root.
HISTORY_SEEDS ?= 12
histories: etcd
	$(TEST) $(TAGS),faults -vet=off -count=1 -parallel 64 -timeout 90m -v $(only) ./test/fleets/histories -seeds $(HISTORY_SEEDS) $(FLAGS)

# Turns TLS on and off with real agents and etcd. It needs no root.
tls-rounds: etcds
	$(TEST) $(TAGS),faults -vet=off -count=1 -parallel 64 -timeout 90m -v $(only) ./test/fleets/tlsrounds $(FLAGS)

# Cuts the power of nodes in QEMU. The first run installs QEMU from Debian, which needs root.
power: etcd
	$(TEST) $(TAGS),power -count=1 -timeout 60m -v $(only) ./test/hosts/power

# Follows the manual on one machine in QEMU, which has its own kernel, containerd and the real kubelet. The
# test has no network, so everything is installed and built first. TestKubeadmUpgrade runs only if RUN names it.
machine-check: etcds
	@guest=$$(test/hosts/machine/prepare.sh) && clients=$$(test/world/clients/prepare.sh) && \
	earlier=$$(test/tools/conda.sh earlier-kubernetes kubernetes-server=1.33.4) || { test $$? = 3; exit; }; \
	release=$$(units/release/build.sh --test v0.0.3) && \
	$(TEST) $(TAGS),systems -count=1 -timeout 40m -v -exec $(abspath test/world/s3proc/isolated.sh) $(or $(only),-skip 'TestKubeadmUpgrade|TestCoreOS') ./test/hosts/machine \
		-guest "$$guest" -kubernetes "$$clients/kubernetes/bin" -earlier "$$earlier/bin" -release "$$release" $(FLAGS)

# Boots the fcos.ign of quorumd init in the same guest, where podman then runs etcd.
coreos-check: bin/quorumd etcd
	@guest=$$(test/hosts/machine/prepare.sh) || { test $$? = 3; exit; }; \
	$(TEST) $(TAGS),systems -vet=off -count=1 -timeout 40m -v -exec $(abspath test/world/s3proc/isolated.sh) -run TestCoreOS ./test/hosts/machine \
		-guest "$$guest" -quorumd $(abspath bin/quorumd) $(FLAGS)

# Lets etcd's own robustness suite judge fleets while they change, with each supported etcd.
robustness: etcds
	$(TEST) $(TAGS),robustness -count=1 -parallel 2 -timeout 30m -v $(only) ./test/fleets/robustness

# Builds each release in test/releases/testdata, upgrades a fleet from it, and tries the recorder.
upgrade: etcd
	$(TEST) $(TAGS),faults -count=1 -timeout 90m -v $(or $(only),-run TestUpgrade) ./test/releases

# Runs the fuzz tests, each for FUZZTIME.
fuzz:
	FUZZTIME=$(FUZZTIME) GO=$(GO) test/tools/fuzz/run.sh

# Checks the user data and templates that quorumd cloud-config writes, with the parsers of Ignition,
# Butane, Terraform and cloud-init. prepare.sh exits with 3 if this machine cannot run cloud-init.
# The check then skips cloud-init. It skips the other parsers if the module proxy refuses them.
cloud-config-check:
	@test/tools/cloudinit/prepare.sh || test $$? = 3
	test/deploy/ignition/check.sh

# Tests the emulated AWS with the SDK for Go, with boto3 and with the aws command. Compares it with
# moto, and with Amazon's own mock of instance metadata. Tests quorumd's own requests against moto and
# an evaluator of IAM. Installs them with micromamba and npm. If a program is not installed, the tests skip it.
emulator-check:
	@test/world/moto/prepare.sh >/dev/null || test $$? = 3
	@test/world/iam/prepare.sh || test $$? = 3
	$(TEST) -vet=off -count=1 $(or $(only),-run 'TestSuite.|TestMoto|TestEvaluator') -v ./test/world/fakeaws ./test/world/moto ./test/world/iam
	test/world/imdsmock/check.sh

# Deploys what init and cloud-config write. Installs Terraform, its AWS provider, the AWS CLI, moto
# and trivy with micromamba, and an evaluator of IAM with npm. Without micromamba, the check is skipped.
terraform-check: bin/quorumd
	test/deploy/terraform/check.sh -v $(only)

fmt:
	@out=$$(gofmt -l $$(git ls-files -co --exclude-standard '*.go')); test -z "$$out" || { echo "not formatted; run: gofmt -w" $$out; exit 1; }

# vet and staticcheck read all Go code: with and without the tags of the long tests, and in the
# modules of the test tools. They skip test/deploy/ignition if the module proxy refuses its dependencies.
MODULES = test/world/imdsmock test/fleets/robustness/judge test/world/s3server $$(test/tools/download.sh test/deploy/ignition; test $$? = 3 || echo test/deploy/ignition)
vet:
	$(GO) vet ./...
	$(GO) vet $(ALL_TAGS) ./...
	for m in $(MODULES); do $(GO) -C $$m vet ./... || exit 1; done

staticcheck:
	$(GO) tool staticcheck ./...
	$(GO) tool staticcheck $(ALL_TAGS) ./...
	tool=$$($(GO) tool -n staticcheck) && for m in $(MODULES); do (cd $$m && "$$tool" ./...) || exit 1; done

size: bin/quorumd
	$(GO) run ./test/tools/size bin/quorumd $(SIZE)
