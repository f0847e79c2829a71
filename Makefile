# Builds and tests quorumd.
#
#   make build           build bin/quorumd
#   make demo            run a three-node cluster in an emulated Auto Scaling group, without root
#   make aws-trial       try a cluster in your AWS account, delete it, and write a report; it asks first
#   make test            run each package and each scenario of the simulator once, and a few tests with a real etcd
#   make test-all        add the repeats, the searches, the tests of scale, and all tests with a real etcd
#   make ci              run the gate: the tests that every change must pass, as root
#   make check           run all tests that need no large system, as root
#   make check-systems   run Terraform, QEMU, containers, real clients and etcd's robustness suite, as root
#   make sweep           search for new problems with new seeds and fuzzing
#   make bench           measure speed and cost, as root
#   make docs            update the tables of keys, metrics and reasons in docs/ from the code
#   make release         build binaries, packages, checksums and SBOM of the current tag in dist/
#   make record-release  record what RELEASE offers and stores, so that later changes must keep it
#
# test/tools/tests.mk has the parts of ci, check, check-systems and sweep. docs/testing.md describes them, and has the times.

# All builds use the same flags, so that Go compiles no package twice. cgo is off, because only the
# race detector needs it.
export GOFLAGS := $(GOFLAGS) $(shell grep "^[-']" cmd/goflags)
export CGO_ENABLED = 0
# A flag -tags replaces the one in GOFLAGS, so write $(TAGS),NAME to add a tag.
TAGS    := -tags=grpcnotrace

GO      ?= go
VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo unknown)
COMMIT  ?= $(shell git rev-parse HEAD 2>/dev/null)
LDFLAGS := -s -w -X main.version=$(VERSION) -X main.revision=$(COMMIT)
# The number of seeds that make sim and make sweep simulate in each mode, and the first seed. Without
# FROM, make sweep derives the first seed from the time.
SEEDS   ?= 2000
FROM    ?= 0
# RUN and PACKAGES select some of the tests. For example: make faults RUN=TestFaults/matrix/leaving,
# make test-all PACKAGES=./units
export TEST ?= $(GO) test
RUN     ?=
PACKAGES ?=
# The limit for each package of make test, make test-all and make race. Go's default is too short on a busy machine.
TIMEOUT ?= 20m
only    := $(if $(RUN),-run "$$RUN")
# Tests with real processes mostly wait, so a small machine runs more packages than it has processors.
lanes   := $(if $(filter 1 2 3,$(shell getconf _NPROCESSORS_ONLN)),-p 4)
# Further flags for the tests, or for make bench. For example: make faults FLAGS=-core
FLAGS   ?=

.PHONY: all build etcd demo test test-all ci check check-systems sweep bench docs release record-release clean

all: build

# The kind of this computer, such as darwin-arm64. On a Mac, make has version 3.81.
COMPUTER := $(shell $(GO) env GOHOSTOS GOHOSTARCH | paste -s -d - -)
os_of     = $(word 1,$(subst -, ,$(1)))
arch_of   = $(word 2,$(subst -, ,$(1)))
build_for = GOOS=$(call os_of,$(1)) GOARCH=$(call arch_of,$(1)) $(GO) build -ldflags '$(LDFLAGS)' -o $@ ./cmd/quorumd

not_linux := $(filter-out linux,$(call os_of,$(COMPUTER)))
refused   := $(if $(not_linux),$(filter-out all build bin/% clean fmt macos-check aws-trial aws-trial-delete,$(MAKECMDGOALS)))
ifneq ($(refused),)
$(error make $(refused) needs Linux: run it in a virtual machine. To create a cluster from this computer, run make build)
endif

# Builds static binaries. bin/quorumd is always for this computer, and a Mac also needs one for the nodes. GOARCH or GOOS
# asks for a file with its own name: GOARCH=arm64 make build writes bin/quorumd-linux-arm64.
# All other targets run what they build, so they ignore both variables.
unexport GOOS GOARCH
asked_arch := $(subst aarch64,arm64,$(subst x86_64,amd64,$(or $(GOARCH),$(call arch_of,$(COMPUTER)))))
asked      := $(if $(GOOS)$(GOARCH),bin/quorumd-$(or $(GOOS),linux)-$(asked_arch),$(if $(not_linux),bin/quorumd-linux-amd64))
# The nodes' binaries of earlier builds are renewed, too, so that an upgrade ships no old one.
EARLIER := $(wildcard bin/quorumd-linux-amd64 bin/quorumd-linux-arm64)
build: bin/quorumd $(asked) $(EARLIER)

# Only Go knows whether a binary is up to date.
.PHONY: always
bin/quorumd: always
	$(call build_for,$(COMPUTER))
bin/quorumd-%: always
	$(call build_for,$*)

# Builds the version of etcd that most tests use. The target etcds builds all supported versions.
# Each version takes a minute, but only the first time.
etcd:
	@test/world/etcd/build.sh 3.6 >/dev/null

# The demo comes first, because the other two builds need most of its packages. Then etcd takes the processor
# that is idle while the client of EC2 compiles.
.PHONY: demo-programs
demo-programs:
	$(GO) build -ldflags '-s -w' -o bin/quorumd-demo ./cmd/quorumd-demo
	@$(MAKE) --no-print-directory -j2 bin/quorumd etcd

demo: demo-programs
	bin/quorumd-demo run --quorumd bin/quorumd

# Runs three nodes until you interrupt it, for docs/getting-started.md.
.PHONY: try
try: demo-programs
	bin/quorumd-demo try --quorumd bin/quorumd .cache/try

# Creates resources that cost money (test/trial). FLAGS=--help lists the choices. exec lets make wait for the
# deletion after Ctrl-C. make aws-trial-delete NAME=... cleans up after a trial that was killed.
.PHONY: aws-trial aws-trial-delete
aws-trial: bin/quorumd bin/quorumd-linux-amd64 bin/trial-client bin/aws-trial
	@exec bin/aws-trial $(FLAGS)
aws-trial-delete: bin/aws-trial
	@exec bin/aws-trial --delete '$(NAME)' $(FLAGS)
bin/aws-trial: always
	$(GO) build -ldflags '-s -w' -o $@ ./test/trial/aws-trial
bin/trial-client: always
	GOOS=linux GOARCH=amd64 $(GO) build -ldflags '-s -w' -o $@ ./test/trial/client

# Runs the tests of all packages. The target vet runs go vet, so -vet=off skips it here. The tests in
# ELSEWHERE need programs of other projects, and run in emulator-check and cloud-config-check.
ELSEWHERE := Suite.+|Moto.*|Evaluator.+|CloudInitSchema|TemplateByLint
test_packages = $(TEST) -vet=off $(lanes) -timeout $(TIMEOUT) $(or $(only),-skip '^Test($(ELSEWHERE))$$') $(or $(PACKAGES),./...)

# These tests allocate much and keep little, so they collect garbage less often. The limit is for the compiler.
ALLOCATING := test test-all race etcd-versions damaged-stores lock-histories e2e faults restores histories
$(ALLOCATING): export GOGC = 400
$(ALLOCATING): export GOMEMLIMIT = 1500MiB

# The short run (test/kit/long). A test that RUN names runs whole, because it would otherwise be skipped silently.
test: etcd
	$(test_packages) $(if $(RUN),,-short) $(FLAGS)
	@$(if $(RUN),,echo "The short run has passed. make test-all adds the long tests, and FLAGS=-v shows each skipped one.")

test-all: etcd
	$(test_packages) $(FLAGS)

# Adds a tag or a commit to test/releases/testdata. For example: make record-release RELEASE=v1.2.3
record-release: etcd
	@test -n "$(RELEASE)" || { echo 'name the tag or the commit, for example: make record-release RELEASE=v1.2.3'; exit 2; }
	$(GO) test -count=1 -timeout 30m -run TestRecord ./test/releases -record $(RELEASE)

# Writes the generated parts of the pages in docs, and the constants of the reasons. make test fails
# if one of them is out of date.
docs:
	$(GO) test -count=1 -vet=off ./agent/config ./agent/daemon ./agent/model/explain ./agent/rules/diagnosis/status ./test/kit/reference -run '^TestReference' -update-docs

bench: bin/quorumd etcd
	$(GO) run ./test/bench $(FLAGS)

# Builds the packages of the current commit. In a checkout with changes: make release RELEASE=v0.0.0
release:
	@dir=$$(units/release/build.sh $(RELEASE)) && $(GO) test -count=1 ./units/release -dist "$$dir" && ls -l "$$dir"

# The four runs (test/tools/ci). ONLY selects some parts. For example: make check ONLY=faults,e2e
runner = $(GO) run ./test/tools/ci -run $@ -only '$(ONLY)'
# Lets the timers of this shell, and of all that it starts, fire up to 2 ms late. The runtime of a busy Go program
# sleeps for 20 microseconds at a time, and in a virtual machine, each of these interrupts is expensive.
coarse_timers = echo 2000000 >/proc/self/timerslack_ns;
ci:
	@$(runner) -n
	@$(coarse_timers) programs=$$(test/tools/programs.sh gate) && PATH=$$programs:$$PATH $(runner)

check:
	@$(runner) -n
	@$(coarse_timers) programs=$$(test/tools/programs.sh) && PATH=$$programs:$$PATH $(runner)

# Each of these parts installs its own programs.
check-systems:
	@$(runner)

sweep:
	@$(runner) -seeds $(SEEDS) $(if $(filter file,$(origin FROM)),,-from $(FROM))

clean:
	rm -rf bin dist

include test/tools/tests.mk
