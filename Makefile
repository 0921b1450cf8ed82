# Highwater. `make help` lists the targets, and docs/testing/testing.md explains the test tiers.

GO       ?= go
BIN      := bin/highwater
SEEDS    ?= 1-1000
FUZZTIME ?= 10s
PLANS    ?= sim/regress/testdata/mutants

# Every target compiles with the same flags, so that the build cache holds only three builds: plain, race and mutants.
export CGO_ENABLED := 0
export GOFLAGS     := $(sort $(shell $(GO) env GOFLAGS) -trimpath)
# Benchmarks and tests must not reach the cluster of the current profile.
export HIGHWATER_CLIENT_PROFILE := none
# Tests run this binary instead of building their own.
export TEST_BINARY ?= $(CURDIR)/$(BIN)

is_short   = $(filter short,$(or $(TEST_SIZE),short))
is_nightly = $(filter nightly,$(TEST_SIZE))
GOTEST     = $(GO) test -vet=off $(if $(is_nightly),-timeout 2h)

.DEFAULT_GOAL := help
.PHONY: help build run test system nightly race lint sim mutants mutation-score regress-refresh determinism fuzz bench docs docs-check dist package clean
.PHONY: race-short mutant-plans fuzz-components invariants licenses reproducible lint-scripts

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  make %-16s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

build: ## build a static binary, bin/highwater
	$(GO) build -o $(BIN) ./cmd/highwater

run: build ## run one broker on 127.0.0.1:9092, with data in ./highwater-data
	$(BIN) serve

bin/gotestsum:
	GOBIN=$(CURDIR)/bin $(GO) install gotest.tools/gotestsum@v1.13.0

test: build bin/gotestsum ## test every package, and each feature once on real brokers (TEST_SIZE=ci adds slower tests)
	@GO=$(GO) .ci/test

system: build ## run the system tests (SUITE=tier, RUN=regexp, ARGS='flags of the suite', TEST_SIZE=nightly)
	@GO=$(GO) .ci/system $(SUITE)

nightly: ## run all kinds of tests at full size within FOR=8h, other ones each night (PARTS='system sweep' selects)
	@GO=$(GO) .ci/nightly

# The core, the simulator and the system tests are left out: the first two are single-threaded, and the race detector
# would not see a broker in another process. Below the nightly size, so are the command line and the codecs.
NOT_RACED = /(core|sim|linearizability|docs)(/|$$)|/systest/[a-z0-9]+$$$(if $(is_nightly),,|/(cmd/highwater|simtool|net/kafka|server/api)$$)

race: build ## run the concurrent packages with the race detector
	CGO_ENABLED=1 TEST_SIZE=ci $(GOTEST) -race -short ./sim/sweep $$($(GO) list ./... | grep -Ev '$(NOT_RACED)')

# These packages have the goroutines of a broker: its connections, its loops, its buffers and its disks.
race-short: build ## run the broker's own concurrent packages with the race detector, as CI does
	CGO_ENABLED=1 TEST_SIZE=short $(GOTEST) -race -short ./server/node/... ./server/diskloop/... ./io_uring/ring

# The linter's cache holds absolute paths under keys that -trimpath makes equal in all checkouts. With a shared cache it
# would look for nolint comments in another checkout, which may be gone.
lint: export GOLANGCI_LINT_CACHE = $(shell $(GO) env GOCACHE)-lint/$(subst /,_,$(CURDIR))
lint: ## check formatting and run golangci-lint (includes go vet)
	@test -z "$$(gofmt -l .)" || { echo "gofmt would change:"; gofmt -l .; exit 1; }
	golangci-lint run
	golangci-lint run --build-tags mutants $$(grep -rl --include='*.go' '^//go:build mutants' . | xargs -n 1 dirname | sort -u)

lint-scripts: ## lint the shell, Python and JavaScript files, with the linters of .ci/install
	@.ci/lint-scripts

sim: build ## run simulations (SEEDS=1-1000; PROFILE=clusters selects one profile)
	$(BIN) sim sweep --strict --seeds $(SEEDS) $(if $(PROFILE),--profile $(PROFILE)) $(if $(RESULTS),--results $(RESULTS)) \
		$(if $(FOR),--for $(FOR))

# The mutants tag also enables the expensive invariant checks, so the ordinary tests run once more here.
invariants: ## run the tests of the core and the simulator with expensive invariants, and their tests of mutants
	TEST_SIZE=short $(GOTEST) -tags mutants $$($(GO) list ./core/... | grep '/core/')
	$(GOTEST) -tags mutants ./cmd/highwater/internal/simtool $(if $(is_nightly),$$($(GO) list ./sim/... | \
		grep -Ev '/(capacity|shape)$$'),./sim/cluster ./sim/world ./sim/highwatertest)
	$(if $(is_nightly),TEST_SIZE=ci $(GOTEST) -tags mutants ./sim/capacity ./sim/shape)
	$(GOTEST) -tags mutants -run TestMutants ./sim/capacity

mutant-plans: ## check that each saved plan kills its mutant, as CI does
	TEST_SIZE=ci $(GOTEST) -timeout 30m -tags mutants -run '^TestMutants' ./sim/regress

mutants: ## check that every mutant is killed and every correct variant passes (VARIANTS=500 seeds each, ONLY=name)
	$(GO) build -tags mutants -o $(BIN)-mutants ./cmd/highwater
	$(BIN)-mutants sim mutants --plans "$(PLANS)" $(if $(ONLY),--only $(ONLY)) $(if $(VARIANTS),--variant-seeds $(VARIANTS))

# Each commit gets its own sample, so that the checkers cannot become fitted to one.
mutation-score: ## sweep a sample of generated mutants, into out/mutation.json (ARGS='-files ^core/coordinator/txn/ -sample 20')
	$(GO) run ./cmd/mutate -key "$$(git rev-parse --short HEAD)" -for $(or $(FOR),3h) $(ARGS)

regress-refresh: ## rewrite the regression plans that no longer reach their bug or kill their mutant (ONLY=name)
	TEST_SIZE=ci $(GO) test -count=1 -timeout 1h -tags mutants -run '/$(ONLY)' ./sim/regress -refresh
	@git status --short sim/regress/testdata

DIGESTS = sim sweep --strict --seeds $(SEEDS) --cpu-limit 30m --digests 2>/dev/null | grep ^seed=

# The race detector also enables the expensive invariant checks.
determinism: build ## check that SEEDS give equal digests with different CPU and GC settings (nightly: and the race detector)
	@mkdir -p out
	GOMAXPROCS=1 GOGC=20 $(BIN) $(DIGESTS) >out/digests
	GOMAXPROCS=2 GOGC=off GOMEMLIMIT=4GiB $(BIN) $(DIGESTS) | diff out/digests -
ifneq ($(is_nightly),)
	CGO_ENABLED=1 $(GO) build -race -o $(BIN)-race ./cmd/highwater
	GOMAXPROCS=2 $(BIN)-race $(DIGESTS) | diff out/digests -
endif
	@echo "determinism: $$(grep -c digest= out/digests) seeds have equal digests in each process"

fuzz: ## run each fuzz target for FUZZTIME=10s (ONLY='core/store' selects targets)
	FUZZTIME=$(FUZZTIME) .ci/fuzz

fuzz-components: ## fuzz the store, replica, Raft and controller with fresh seeds, each FOR=1m (ONLY=store selects)
	@GO=$(GO) .ci/fuzz-components

bench: build ## run short disk, broker and Go benchmarks
	$(BIN) bench disk
	$(BIN) bench everyday --duration 5s
	$(BIN) bench produce --duration 5s --verify
	$(BIN) bench produce --duration 5s --batch-size 16KiB --partitions 1000
	$(BIN) bench produce --duration 5s --connections 1 --in-flight 1 --record-size 1024 --batch-size 1KiB
	$(BIN) bench e2e --duration 5s
	$(BIN) bench consume --from memory --duration 5s --partitions 4
	$(BIN) bench consume --fill 1GiB --partitions 4
	$(GO) test -run '^$$' -bench . -benchmem ./core/... ./net/... ./io_uring/... ./server/... ./cmd/... ./sim/shape

bin/docs-venv/installed: docs/site/requirements.txt
	python3 -m venv --clear $(@D)
	$(@D)/bin/pip install --quiet --disable-pip-version-check --no-compile --requirement $<
	touch $@

docs: build bin/docs-venv/installed ## build the documentation site in out/docs; needs Python 3.11
	DOCS_BINARY=$(BIN) NO_MKDOCS_2_WARNING=1 bin/docs-venv/bin/python -B -m mkdocs build --config-file .mkdocs.yml
	@echo "To read it, run 'python3 -m http.server --bind 127.0.0.1 --directory out/docs' and open http://127.0.0.1:8000"

docs-check: docs ## check in Chromium that no page of the site is clipped in a window of 1,280 pixels
	bin/docs-venv/bin/pip install --quiet --disable-pip-version-check --no-compile playwright==1.66.1
	bin/docs-venv/bin/python -B docs/site/check.py out/docs

GORELEASER_VERSION = 2.11.2

# Prebuilt from conda-forge if micromamba is installed; compiling it takes minutes.
bin/goreleaser:
	if command -v micromamba >/dev/null; then \
		micromamba create -q -y -p $(CURDIR)/bin/conda -c conda-forge goreleaser=$(GORELEASER_VERSION) && \
		ln -sf conda/bin/goreleaser $@; \
	else GOBIN=$(CURDIR)/bin $(GO) install github.com/goreleaser/goreleaser/v2@v$(GORELEASER_VERSION); fi

bin/cyclonedx-gomod:
	GOBIN=$(CURDIR)/bin $(GO) install github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@v1.10.0

licenses:
	@mkdir -p out
	GO=$(GO) docs/deploy/licenses.sh >out/THIRD_PARTY_LICENSES

RELEASE = PATH="$(CURDIR)/bin:$$PATH" COMMIT=$$(git log -1 --abbrev=8 --format=%ct.%h) \
	bin/goreleaser release --clean --timeout 2h --skip=publish $(if $(shell git tag --points-at HEAD 'v*'),,--snapshot)

dist: bin/goreleaser bin/cyclonedx-gomod licenses ## build archives, packages, bills of materials and checksums in out/dist
	$(RELEASE)

ARCH = $(shell $(GO) env GOARCH)

# goreleaser has no flag that limits a release to one target.
package: bin/goreleaser licenses ## build the deb and rpm packages for this host in out/dist (ARCH=arm64 for another)
	sed "s/targets: .*/targets: [linux_$(ARCH)]/" .goreleaser.yaml | $(RELEASE) --skip=archive,sbom --config -
	@ls out/dist/*.deb out/dist/*.rpm

reproducible: bin/goreleaser bin/cyclonedx-gomod ## check that two clones of HEAD build equal files with make dist
	@set -e; work=$$(mktemp -d); trap 'rm -rf "$$work"' EXIT; \
	for setting in 022:UTC 077:Asia/Tokyo; do ( \
		umask $${setting%:*}; export TZ=$${setting#*:}; clone=$$work/$${setting%:*}; \
		git clone -q . "$$clone"; mkdir "$$clone/bin"; ln -s $(abspath $^) "$$clone/bin"; $(MAKE) -C "$$clone" dist ); done; \
	diff "$$work"/022/out/dist/checksums.txt "$$work"/077/out/dist/checksums.txt; \
	echo "reproducible: $$(wc -l <"$$work"/022/out/dist/checksums.txt) files are equal in two clones"

clean: ## remove bin/ and out/; data directories are kept
	rm -rf bin out
