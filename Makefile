# The commands of the project; `make help` lists them. Those that need RocksDB build it first, with
# scripts/bootstrap.sh. CARGO_TARGET_DIR and all other variables of cargo work as usual.

.DEFAULT_GOAL := help
.PHONY: help bootstrap bootstrap-quick tools build package release test-package web sdk sdk-encryption run cluster test test-all test-rest test-install test-webkit verify fix bench bench-quick bench-real bench-instructions bench-micro bench-load bench-peers bench-roaming fuzz sim sim-encrypted faults abuse test-arm64 trial-links bench-start bench-import
MAKEFLAGS += --no-print-directory

help: ## Show this list
	@awk 'BEGIN { FS = ":.*## " } /^[a-z-]+:.*## / { printf "  make %-18s  %s\n", $$1, $$2 }' $(firstword $(MAKEFILE_LIST))

bootstrap: ## Install libclang and build an optimised RocksDB (once per machine)
	@scripts/bootstrap.sh

# Debug builds do not need an optimised RocksDB.
bootstrap-quick:
	@scripts/bootstrap.sh --quick

tools: ## Install optional tools, without which verify and test-all skip some checks
	@scripts/tools.sh

build: bootstrap ## Build optimised programs in target/release: rove-server and rove
	@scripts/web.sh --if-possible
	@cargo build --release --locked --workspace --bin rove-server --bin rove

package: ## Build a deb, an archive and a container image in target/package: ARGS="--revision 2"
	@packaging/package.sh $(ARGS)

release: ## Make a draft of a release on GitHub from target/package: TAG=v0.2.0
	@packaging/release.sh $(TAG)

web: ## Build the npm package, and the web chat that the next build of the server embeds
	@scripts/web.sh

sdk: ## Build the packages for Python, Kotlin and Swift in target/sdk
	@scripts/sdk.sh

sdk-encryption: ## Build the same packages with end-to-end encryption
	@scripts/sdk.sh encryption

run: bootstrap-quick ## Demo: start a server and chat (without a terminal, the conversation is scripted)
	@scripts/run.sh

cluster: bootstrap-quick ## Demo: start a cluster of three nodes, and kill one while two people talk
	@scripts/cluster.sh

test: bootstrap-quick ## Run the quick tests: unit tests and the main paths with real processes
	@scripts/test.sh --quick

test-all: bootstrap-quick ## Run all tests: also faults, attacks, SDKs, browsers and released interfaces
	@scripts/test.sh

test-rest: bootstrap-quick ## Run only the tests that test-all adds to test
	@scripts/test.sh --rest

test-package: ## Install, run and upgrade the packages on three machines with systemd (needs root)
	@packaging/test/run.sh $(ARGS)

test-arm64: ## Run the tests of the client library on ARM64, under qemu
	@scripts/test-arm64.sh $(ARGS)

trial-links: ## Link the library for Android and iOS, for its size and its imports
	@scripts/trial-links.sh

test-install: web sdk ## Install the programs and libraries as users do, and chat: ARGS="--locked rust npm"
	@scripts/test-install.sh $(ARGS)

test-webkit: bootstrap-quick ## Drive the web chat in WebKit, the engine of Safari (installs it with apt-get)
	@scripts/test-webkit.sh

verify: bootstrap-quick ## Check format, lints, documentation, dependencies and scripts; changes no files
	@scripts/verify.sh

fix: bootstrap-quick ## Format the code, and apply the automatic fixes of clippy
	@cargo fmt --all
	@cargo run --quiet --package rove-sdk
	@cargo clippy --workspace --all-targets --fix --allow-dirty --allow-staged
	@[ ! -d client-lib/web/node_modules ] || npm --prefix client-lib/web --silent run fix
	@[ ! -d apps/web/node_modules ] || npm --prefix apps/web --silent run fix
	@scripts/lint.sh --fix

bench: bench-micro bench-load ## Run all measurements of docs/reference/performance.md

bench-quick: bootstrap ## Check in a few minutes that nothing became much slower (benches/baseline.json)
	@scripts/bench-quick.sh

bench-real: bootstrap ## Measure real clients, a large group and a large store, and compare them with the aims
	@scripts/bench-real.sh $(ARGS)

bench-instructions: ## Check that a message does not need more instructions (benches/instructions.json)
	@scripts/bench-instructions.sh

bench-import: bootstrap ## Measure how the import of a Slack export grows, up to a million messages
	@cargo build --release --locked --workspace --bin rove-server
	@. scripts/lib.sh && benches/import/run.py "$$(target_dir)/release"

bench-start: bootstrap ## Measure the start of a phone app with 1,000 and 10,000 conversations
	@cargo build --release --locked --workspace --bin rove-server --bin rove-start
	@. scripts/lib.sh && benches/start/run.py "$$(target_dir)/release"

bench-micro: bootstrap ## Run the micro benchmarks
	@cargo bench --package rove-benches --features micro

bench-load: bootstrap ## Measure a server under load: BENCH_SECONDS=10 for each kind of load
	@scripts/bench-load.sh

bench-peers: bootstrap ## Compare Rove with NATS, etcd, Mosquitto and others: ARGS="--only nats,etcd --seconds 5"
	@benches/peers/run.sh $(ARGS)

bench-roaming: ## Compare Rove with Socket.IO and MQTT on a changing network (needs root): ARGS="--skip idle"
	@benches/roaming/run.sh $(ARGS)

fuzz: ## Fuzz each target for FUZZ_SECONDS=60 (needs nightly Rust and cargo-fuzz)
	@scripts/fuzz.sh

sim: ## Simulate a cluster under faults: RUNS=300 STEPS=12000 FAULTS=all; SEED=7 for one run
	@scripts/sim.sh SEED="$(SEED)" RUNS="$(RUNS)" STEPS="$(STEPS)" FAULTS="$(FAULTS)" BUG="$(BUG)" HISTORY="$(HISTORY)"

sim-encrypted: ## Simulate encrypted conversations under faults: RUNS=2000 STEPS=60; SEED=7 for one run
	@scripts/sim.sh --encrypted SEED="$(SEED)" RUNS="$(or $(RUNS),$(if $(SEED),1,2000))" STEPS="$(STEPS)" FAULTS="$(FAULTS)" BUG="$(BUG)" HISTORY="$(HISTORY)"

faults: bootstrap-quick ## Inject faults into three real nodes: FAULTS_SECONDS=600 FAULTS=F1,F22 SEED=1
	@FAULTS_SECONDS="$(FAULTS_SECONDS)" FAULTS="$(FAULTS)" SEED="$(SEED)" scripts/faults.sh

abuse: bootstrap-quick ## Attack a server while ten people use it: ATTACK_SECONDS=10 ATTACKS=idle,posts
	@ATTACK_SECONDS="$(ATTACK_SECONDS)" ATTACKS="$(ATTACKS)" scripts/abuse.sh
