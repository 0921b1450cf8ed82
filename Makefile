# Highwater. `make help` lists the targets.

GO       ?= go
BIN      := bin/highwater
SEEDS    ?= 1-1000
FUZZTIME ?= 10s
CUTS     ?= 100
ROUNDS   ?= 10
FS       ?= ext4 xfs
KILLS    ?= 50
PLANS    ?= sim/regress/testdata/mutants

.DEFAULT_GOAL := help
.PHONY: help build run test nightly race lint fmt sim mutants regress-refresh determinism powercut damage diskfull failover torture interop differential compare peers bench fuzz clean

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  make %-16s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

build: ## build a static binary, bin/highwater
	CGO_ENABLED=0 $(GO) build -trimpath -o $(BIN) ./cmd/highwater

run: build ## run one broker on 127.0.0.1:9092, with data in ./highwater-data
	$(BIN) serve

bin/gotestsum:
	GOBIN=$(CURDIR)/bin $(GO) install gotest.tools/gotestsum@v1.13.0

# `make lint` runs go vet.
test: bin/gotestsum ## test every package, and list what was skipped and why (FULL=1 adds slower tests, as in CI)
	bin/gotestsum --format standard-quiet -- -vet=off -p 4 $(if $(FULL),,-short) ./...

nightly: ## run the long tests: gigabytes of data, larger clusters and long sweeps
	HIGHWATER_NIGHTLY=1 $(GO) test -count=1 -p 1 -timeout 2h -v -run '^TestNightly_' ./server/...
	HIGHWATER_NIGHTLY=1 $(GO) test -count=1 -timeout 1h ./core/store ./sim/check ./sim/world
	$(MAKE) sim SEEDS=1-20000
	$(MAKE) sim SEEDS=1-20000 PROFILE=clusters
	$(MAKE) sim SEEDS=1-5000 PROFILE=compaction
	$(MAKE) sim SEEDS=1-5000 PROFILE=compaction-clusters
	$(MAKE) sim SEEDS=1-5000 PROFILE=groups
	$(MAKE) sim SEEDS=1-5000 PROFILE=groups-clusters
	$(MAKE) sim SEEDS=1-5000 PROFILE=transactions
	$(MAKE) sim SEEDS=1-5000 PROFILE=transactions-clusters
	$(MAKE) sim SEEDS=1-2000 PROFILE=tier
	$(MAKE) sim SEEDS=1-2000 PROFILE=tier-clusters
	$(MAKE) sim SEEDS=1-700 PROFILE=mirror
	HIGHWATER_NIGHTLY=1 $(GO) test -count=1 -timeout 1h -tags mutants ./sim/regress ./cmd/highwater/internal/simtool
	ROUNDS=10 .ci/crash
	$(MAKE) determinism SEEDS=1-200
	$(MAKE) race interop differential web disks tier mirror operations monitoring containers soak
	$(MAKE) mutants fuzz PLANS=

# System tests that only drive a built binary are excluded: the race detector would not see the broker.
# SHORT=1 also excludes the command line, the single-threaded codecs and most other system tests, which take minutes.
race: ## run concurrent packages with the race detector, and single-threaded ones with expensive invariant checks
	$(GO) test -vet=off -race -short ./sim/sweep $$($(GO) list ./... | grep -Ev '/(core|sim|linearizability)(/|$$)|/server/systest/(badinput|cluster|crash|damage|deploy|diskfull|powercut|soak|torture|web)$$$(if $(SHORT),|/(cmd/highwater|simtool|docs|net/kafka|server/api|systest/(compare|differential|disks|groups|interop|mirror|operations|schemas|scrape|tier|transactions))$$)')
	$(GO) test -vet=off -tags invariants -short ./core/... $(if $(SHORT),./sim/world,./sim/...)

lint: ## check formatting and run golangci-lint (includes go vet)
	@test -z "$$(gofmt -l .)" || { echo "gofmt would change:"; gofmt -l .; exit 1; }
	golangci-lint run
	golangci-lint run --build-tags mutants $$(grep -rl --include='*.go' '^//go:build mutants' . | xargs -n 1 dirname | sort -u)

fmt: ## format all Go files
	gofmt -w .

sim: build ## run simulations (SEEDS=1-1000; PROFILE=clusters selects one profile)
	$(BIN) sim sweep --seeds $(SEEDS) $(if $(PROFILE),--profile $(PROFILE))

mutants: ## check that every mutant is killed and every correct variant passes (VARIANTS=500 seeds each)
	CGO_ENABLED=0 $(GO) build -trimpath -tags mutants -o $(BIN)-mutants ./cmd/highwater
	$(GO) test -count=1 -vet=off -tags mutants -run Mutant ./core/... ./sim/world ./sim/highwatertest ./sim/mirroring ./cmd/highwater/internal/simtool
	$(BIN)-mutants sim mutants --plans "$(PLANS)" $(if $(VARIANTS),--variant-seeds $(VARIANTS))

.PHONY: examples bench-failover
examples: ## test franz-go applications in virtual time, including the module docs/examples/failover
	$(GO) test -count=1 -tags synctests ./sim/highwatertest/...
	$(GO) test -C docs/examples/failover -count=1 -tags synctests -v .

bench-failover: build ## time one failover test on simulated brokers and on real processes
	$(GO) test -C docs/examples/failover -tags synctests -run '^TestSpeed$$' -highwater $(CURDIR)/$(BIN)

regress-refresh: ## rewrite the regression plans that no longer reach their bug or kill their mutant (ONLY=name)
	$(GO) test -count=1 -timeout 1h -tags mutants -run '/$(ONLY)' ./sim/regress -refresh
	@git status --short sim/regress/testdata

determinism: build ## check that SEEDS give equal digests under different CPU, GC and race detector settings
	$(GO) build -race -o $(BIN)-race ./cmd/highwater
	@mkdir -p out; \
	GOMAXPROCS=1 GOGC=20 $(BIN) sim sweep --seeds $(SEEDS) --digests 2>/dev/null | grep ^seed= >out/digests-1; \
	GOMAXPROCS=2 GOGC=off GOMEMLIMIT=4GiB $(BIN) sim sweep --seeds $(SEEDS) --digests 2>/dev/null | grep ^seed= >out/digests-2; \
	GOMAXPROCS=2 $(BIN)-race sim sweep --seeds $(SEEDS) --digests 2>/dev/null | grep ^seed= >out/digests-3; \
	for i in 2 3; do diff out/digests-1 out/digests-$$i || { echo "two runs of one seed differ"; exit 13; }; done; \
	echo "determinism: $$(grep -c digest= out/digests-1) seeds, equal digests in 3 differently configured processes"

powercut: ## test power loss on 1 and 3 real brokers (CUTS=100, FS="ext4 xfs", SEED=; DAMAGE=1 adds corruption)
	@mkdir -p out; HIGHWATER_POWERCUT_CUTS=$(CUTS) HIGHWATER_POWERCUT_FS="$(FS)" HIGHWATER_POWERCUT_SEED=$(SEED) \
	HIGHWATER_POWERCUT_DAMAGE=$(DAMAGE) \
	$(GO) test -count=1 -timeout 2h -v -run '^TestPowerCut(_WholeCluster)?$$' ./server/systest/powercut >out/powercut \
		|| { cat out/powercut; exit 1; }; \
	grep -E 'SEED=|written to the device|^powercut:' out/powercut

diskfull: ## repeatedly fill and free the disk of a real broker (ROUNDS=10, FS="ext4 xfs")
	@mkdir -p out; HIGHWATER_DISKFULL_ROUNDS=$(ROUNDS) HIGHWATER_DISKFULL_FS="$(FS)" \
	$(GO) test -count=1 -timeout 1h -v -run '^TestDiskFull$$' ./server/systest/diskfull >out/diskfull \
		|| { cat out/diskfull; exit 1; }; \
	grep -E 'per round|^diskfull:' out/diskfull

failover: ## measure downtime after controller kills (KILLS=50) and replica failures (ROUNDS=10 of each kind)
	@mkdir -p out; HIGHWATER_FAILOVER_KILLS=$(KILLS) HIGHWATER_FAILOVER_ROUNDS=$(ROUNDS) HIGHWATER_CLIENTS=$(CLIENTS) \
	$(GO) test -count=1 -timeout 2h -v -run '^TestFailover' ./server/systest/cluster >out/failover \
		|| { cat out/failover; exit 1; }; \
	grep '^failover:' out/failover

# The last commit of feature level 1.
PREVIOUS_COMMIT = 2a368bf9
PREVIOUS ?= out/highwater-previous

out/highwater-previous:
	rm -rf out/_previous && mkdir -p out/_previous && git archive $(PREVIOUS_COMMIT) | tar -x -C out/_previous
	$(GO) build -C out/_previous -buildvcs=false -o $(CURDIR)/$@ ./cmd/highwater
	rm -rf out/_previous

.PHONY: disks
disks: $(if $(SHORT),,$(PREVIOUS)) ## test lost disks, a lost quorum and upgrades from PREVIOUS (SHORT=1 omits upgrades)
	HIGHWATER_DISKS=1 HIGHWATER_PREVIOUS=$(if $(SHORT),,$(abspath $(PREVIOUS))) \
	$(GO) test -count=1 -parallel 6 ./server/systest/disks

.PHONY: operations
operations: $(if $(SHORT),,$(PREVIOUS)) ## run the operations guide on five hosts in network namespaces (root; SHORT=1 omits upgrades)
	@mkdir -p out; HIGHWATER_OPERATIONS=1 HIGHWATER_PREVIOUS=$(if $(SHORT),,$(abspath $(PREVIOUS))) \
	$(GO) test -count=1 -timeout 30m -v ./server/systest/operations >out/operations || { cat out/operations; exit 1; }; \
	grep -E -B1 '^--- SKIP' out/operations || grep '^operations:' out/operations

torture: ## inject random faults into 3 real brokers (ROUNDS=10, SEED=); writes out/torture/report.html
	@mkdir -p out/torture; HIGHWATER_TORTURE_ROUNDS=$(ROUNDS) HIGHWATER_TORTURE_SEED=$(SEED) \
	HIGHWATER_TORTURE_OUT=$(CURDIR)/out/torture \
	$(GO) test -count=1 -timeout 4h -v -run '^TestTorture$$' ./server/systest/torture >out/torture/log \
		|| { cat out/torture/log; exit 1; }; \
	grep '^torture:' out/torture/log

.PHONY: soak
soak: ## run every feature on real brokers under faults, and check that memory is flat (DURATION=1h, SEED=); needs micromamba
	@rm -rf out/soak; mkdir -p out/soak
	cd server/systest/soak && HIGHWATER_SOAK=$(CURDIR)/out/soak HIGHWATER_SOAK_DURATION=$(DURATION) \
	HIGHWATER_SOAK_SEED=$(SEED) $(GO) test -vet=off -timeout 0

damage: ## test every kind of damage to a real broker's files; regenerates docs/operating/damage.md
	@mkdir -p out; $(GO) test -count=1 -timeout 20m -parallel 8 -v -run '^TestTable$$' ./server/systest/damage -update >out/damage \
		|| { cat out/damage; exit 1; }; \
	grep ' rows: ' docs/operating/damage.md

interop: ## run Kafka clients and tools against real brokers (SHORT=1, ONLY=regexp, BROKERS="1 3", KAFKA=1)
	@mkdir -p out; HIGHWATER_INTEROP="$(or $(BROKERS),$(if $(SHORT),3,1 3))" HIGHWATER_INTEROP_ONLY='$(value ONLY)' \
	HIGHWATER_INTEROP_KAFKA=$(KAFKA) \
	$(GO) test -count=1 -vet=off -timeout 1h -parallel 8 -v $(if $(SHORT),-short) ./server/systest/interop >out/interop \
		|| { grep -Ev '^=== |--- PASS' out/interop; exit 1; }; \
	grep '^interop:' out/interop

differential: ## send the same requests to Apache Kafka and Highwater and compare the responses (SHORT=1, ONLY=regexp)
	@mkdir -p out/differential; HIGHWATER_DIFFERENTIAL=1 HIGHWATER_DIFFERENTIAL_ONLY='$(value ONLY)' \
	HIGHWATER_DIFFERENTIAL_OUT=$(CURDIR)/out/differential \
	$(GO) test -count=1 -vet=off -timeout 1h -v $(if $(SHORT),-short) ./server/systest/differential >out/differential/log \
		|| { grep -Ev '^=== |--- PASS' out/differential/log; exit 1; }; \
	grep '^differential:' out/differential/log

.PHONY: mirror
mirror: ## test mirroring on real brokers and from Apache Kafka (SHORT=1); `make sim PROFILE=mirror` simulates it
	@mkdir -p out; HIGHWATER_MIRROR=1 \
	$(GO) test -count=1 -vet=off -parallel 5 -v $(if $(SHORT),-short) ./server/systest/mirror >out/mirror \
		|| { grep -Ev '^=== |--- PASS' out/mirror; exit 1; }; \
	grep '^mirror:' out/mirror

.PHONY: web
web: ## test the HTTP API and the console with kcat, schemathesis and Chromium (SHORT=1); screenshots go to out/web
	@mkdir -p out/web
	HIGHWATER_WEB=$(CURDIR)/out/web $(GO) test -count=1 -vet=off -timeout 30m -parallel 3 -v \
		$(if $(SHORT),-short -run ^TestTools_) ./server/systest/web

.PHONY: tier
tier: ## test tiered storage with 5 GiB on MinIO and SeaweedFS (SHORT=1: a small load on MinIO); needs micromamba
	HIGHWATER_TIER=1 $(GO) test -count=1 -vet=off -timeout 2h -parallel 4 $(if $(SHORT),-short,-v) ./server/systest/tier

.PHONY: dist monitoring containers
GORELEASER_VERSION = 2.11.2

# Prebuilt from conda-forge if micromamba is installed; compiling it takes minutes.
bin/goreleaser:
	if command -v micromamba >/dev/null; then \
		micromamba create -q -y -p $(CURDIR)/bin/conda -c conda-forge goreleaser=$(GORELEASER_VERSION) && \
		ln -sf conda/bin/goreleaser $@; \
	else GOBIN=$(CURDIR)/bin $(GO) install github.com/goreleaser/goreleaser/v2@v$(GORELEASER_VERSION); fi

dist: bin/goreleaser ## build archives and deb and rpm packages in out/dist; on a tag vX.Y.Z, a release
	@mkdir -p out; modules=$$($(GO) list -deps -f '{{with .Module}}{{if not .Main}}{{.Dir}}{{end}}{{end}}' ./cmd/highwater) && \
	for dir in $$($(GO) env GOROOT) $$(echo "$$modules" | sort -u); do \
		printf '\n=== %s\n\n' "$${dir#$$($(GO) env GOMODCACHE)/}"; \
		find "$$dir/" -maxdepth 1 \( -iname 'licen[cs]e*' -o -iname 'notice*' \) -type f -exec cat {} +; \
	done >out/THIRD_PARTY_LICENSES
	COMMIT=$$(git log -1 --format=%ct.%h) \
	bin/goreleaser release --clean --timeout 2h --skip=publish $(if $(shell git tag --points-at HEAD 'v*'),,--snapshot)

monitoring: ## test the alert rules and the dashboard with Prometheus and real brokers (SHORT=1 omits disk faults)
	HIGHWATER_DEPLOY=1 $(GO) test -count=1 -vet=off -parallel 4 -run '^TestMonitoring' $(if $(SHORT),-short) ./server/systest/deploy

containers: ## run brokers as the compose file and the StatefulSet describe them, in network namespaces; needs root
	HIGHWATER_DEPLOY=1 $(GO) test -count=1 -vet=off -run '^TestManifest' ./server/systest/deploy

compare: ## run the same benchmarks on Apache Kafka and Highwater (ONLY=regexp); needs a JDK and Maven
	@mkdir -p out; HIGHWATER_COMPARE=1 $(GO) test -count=1 -vet=off -timeout 2h -v -run '$(ONLY)' ./server/systest/compare >out/compare \
		|| { cat out/compare; exit 1; }; \
	grep '^compare:' out/compare

peers: ## compare throughput and latency with Apache Kafka; writes a table and a chart to out/peers (ARGS=flags)
	cd server/systest/compare && HIGHWATER_COMPARE=1 $(GO) test -vet=off -timeout 2h -run '^TestPeers$$' -out $(CURDIR)/out/peers $(ARGS)

bench: build ## run short disk, broker and Go benchmarks
	$(BIN) bench disk
	$(BIN) bench produce --duration 5s --verify
	$(BIN) bench produce --duration 5s --batch-size 16KiB --partitions 1000
	$(BIN) bench produce --duration 5s --connections 1 --in-flight 1 --record-size 1024 --batch-size 1KiB
	$(BIN) bench e2e --duration 5s
	$(BIN) bench consume --from memory --duration 5s --partitions 4
	$(BIN) bench consume --fill 1GiB --partitions 4
	$(GO) test -run '^$$' -bench . -benchmem ./core/... ./net/... ./io_uring/... ./server/... ./cmd/...

fuzz: ## run each fuzz target for FUZZTIME=10s (ONLY='core/store' selects targets)
	FUZZTIME=$(FUZZTIME) .ci/fuzz

clean: ## remove bin/ and out/; data directories are kept
	rm -rf bin out
