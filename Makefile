# Highwater. `make help` lists what there is.

GO       ?= go
BIN      := bin/highwater
SEEDS    ?= 1-1000
FUZZTIME ?= 10s
CUTS     ?= 100
ROUNDS   ?= 10
FS       ?= ext4 xfs
KILLS    ?= 50

.DEFAULT_GOAL := help
.PHONY: help build run test race lint fmt sim mutants determinism powercut damage diskfull failover torture bench fuzz clean

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z]+:.*## / { printf "  make %-12s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

build: ## build the binary: bin/highwater, static
	CGO_ENABLED=0 $(GO) build -trimpath -o $(BIN) ./cmd/highwater

run: build ## run one durable node on 127.0.0.1:9092, data in ./highwater-data
	$(BIN) serve

test: ## run all tests
	$(GO) test ./...

race: ## run tests under the race detector; what runs in one thread by its laws gets its dear laws instead. Not those that only drive a built binary
	$(GO) test -race -short ./sim/sweep $$($(GO) list ./... | grep -Ev '/(core|sim|linearizability)(/|$$)|/server/systest/(badinput|cluster|crash|damage|diskfull|powercut|torture)$$')
	$(GO) test -tags invariants -short ./core/... ./sim/...

lint: ## formatting and golangci-lint, which has vet
	@test -z "$$(gofmt -l .)" || { echo "gofmt would change:"; gofmt -l .; exit 1; }
	golangci-lint run
	golangci-lint run --build-tags mutants $$(grep -rl --include='*.go' '^//go:build mutants' . | xargs -n 1 dirname | sort -u)

fmt: ## format all Go files
	gofmt -w .

sim: build ## sweep simulated worlds: SEEDS=1-1000, PROFILE=clusters for several brokers
	$(BIN) sim sweep --seeds $(SEEDS) $(if $(PROFILE),--profile $(PROFILE))

mutants: ## plant known bugs, one at a time: tests and simulator must find each, and nothing in VARIANTS=500 seeds of each way that is right
	CGO_ENABLED=0 $(GO) build -trimpath -tags mutants -o $(BIN)-mutants ./cmd/highwater
	$(GO) test -count=1 -tags mutants -run Mutant ./core/... ./sim/regress ./sim/world
	$(BIN)-mutants sim mutants $(if $(VARIANTS),--variant-seeds $(VARIANTS))

determinism: build ## sweep SEEDS in unlike processes (cores, collector, race detector): every digest must be equal
	$(GO) build -race -o $(BIN)-race ./cmd/highwater
	@mkdir -p out; \
	GOMAXPROCS=1 GOGC=20 $(BIN) sim sweep --seeds $(SEEDS) --digests 2>/dev/null | grep ^seed= >out/digests-1; \
	GOMAXPROCS=2 GOGC=off GOMEMLIMIT=4GiB $(BIN) sim sweep --seeds $(SEEDS) --digests 2>/dev/null | grep ^seed= >out/digests-2; \
	GOMAXPROCS=2 $(BIN)-race sim sweep --seeds $(SEEDS) --digests 2>/dev/null | grep ^seed= >out/digests-3; \
	for i in 2 3; do diff out/digests-1 out/digests-$$i || { echo "two runs of one seed differ"; exit 13; }; done; \
	echo "determinism: $$(grep -c digest= out/digests-1) seeds, equal digests in 3 unlike processes"

powercut: ## cut the power under one real broker, and under a cluster of three: CUTS=100, FS="ext4 xfs", SEED=, DAMAGE=1 for harmed copies too
	@mkdir -p out; HIGHWATER_POWERCUT_CUTS=$(CUTS) HIGHWATER_POWERCUT_FS="$(FS)" HIGHWATER_POWERCUT_SEED=$(SEED) \
	HIGHWATER_POWERCUT_DAMAGE=$(DAMAGE) $(GO) test -count=1 -timeout 2h -v -run '^TestPowerCut(_OfTheWholeCluster)?$$' ./server/systest/powercut >out/powercut || { cat out/powercut; exit 1; }; \
	grep -E 'SEED=|written to the device|^powercut:' out/powercut

diskfull: ## fill and free the disk under the real broker: ROUNDS=10, FS="ext4 xfs"
	@mkdir -p out; HIGHWATER_DISKFULL_ROUNDS=$(ROUNDS) HIGHWATER_DISKFULL_FS="$(FS)" \
	$(GO) test -count=1 -timeout 1h -v -run '^TestDiskFull$$' ./server/systest/diskfull >out/diskfull || { cat out/diskfull; exit 1; }; \
	grep -E 'a round|^diskfull:' out/diskfull

failover: ## lose the active controller KILLS=50 times, and a replica in each of seven ways ROUNDS=10 times: how long until somebody is served again
	@mkdir -p out; $(if $(findstring java,$(CLIENTS)),mvn -q -B -f .ci/kafka/pom.xml dependency:copy-dependencies -DoutputDirectory=$(CURDIR)/out/kafka && )\
	HIGHWATER_FAILOVER_KILLS=$(KILLS) HIGHWATER_FAILOVER_ROUNDS=$(ROUNDS) HIGHWATER_CLIENTS=$(CLIENTS) HIGHWATER_KAFKA_JARS=$(CURDIR)/out/kafka \
	$(GO) test -count=1 -timeout 2h -v -run '^TestFailover' ./server/systest/cluster >out/failover || { cat out/failover; exit 1; }; \
	grep '^failover:' out/failover

torture: ## hurt three real brokers and the network between them ROUNDS=10 times, SEED=: what they did is in out/torture/report.html
	@mkdir -p out/torture; HIGHWATER_TORTURE_ROUNDS=$(ROUNDS) HIGHWATER_TORTURE_SEED=$(SEED) HIGHWATER_TORTURE_OUT=$(CURDIR)/out/torture \
	$(GO) test -count=1 -timeout 4h -v -run '^TestTorture$$' ./server/systest/torture >out/torture/log || { cat out/torture/log; exit 1; }; \
	grep '^torture:' out/torture/log

damage: ## harm every kind of file of the real broker in every way, and write docs/operating/damage.md
	@mkdir -p out; $(GO) test -count=1 -timeout 20m -parallel 8 -v -run '^TestTable$$' ./server/systest/damage -update >out/damage || { cat out/damage; exit 1; }; \
	grep ' rows: ' docs/operating/damage.md

bench: build ## measure the machine's limits, a server beside them (short), and the hot paths
	$(BIN) bench disk
	$(BIN) bench produce --duration 5s --verify
	$(BIN) bench produce --duration 5s --batch-size 16KiB --partitions 1000
	$(BIN) bench produce --duration 5s --connections 1 --in-flight 1 --record-size 1024 --batch-size 1KiB
	$(BIN) bench e2e --duration 5s
	$(BIN) bench consume --from memory --duration 5s --partitions 4
	$(BIN) bench consume --fill 1GiB --partitions 4
	$(GO) test -run '^$$' -bench . -benchmem ./core/... ./net/... ./io_uring/... ./server/... ./cmd/...

fuzz: ## feed every decoder for FUZZTIME=10s; ONLY='core/store' for some
	FUZZTIME=$(FUZZTIME) .ci/fuzz

clean: ## remove what was built; data directories stay
	rm -rf bin out
