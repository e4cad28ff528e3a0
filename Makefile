# The commands of the project; `make help` lists them. Those that need RocksDB build it first, with
# scripts/bootstrap.sh. CARGO_TARGET_DIR and all other variables of cargo work as usual.

.DEFAULT_GOAL := help
BENCHES := $(addprefix bench-,quick real instructions import start load peers roaming)
.PHONY: help run rides cluster build package sdk web docs test test-all conformance verify fix reference tools sim sim-encrypted sim-dishonest faults abuse fuzz bench
.PHONY: bootstrap bootstrap-quick release sdk-encryption test-package test-install test-webkit test-arm64 trial-links $(BENCHES)
MAKEFLAGS += --no-print-directory

help:
	@awk 'BEGIN { FS = ":.*## " } /^##@ / { printf "%s%s\n", groups++ ? "\n" : "", substr($$0, 5) } \
		/^[a-z0-9-]+:.*## / { printf "  make %-14s %s\n", $$1, $$2 }' $(firstword $(MAKEFILE_LIST))

##@ Try

run: ## Demo: start a server and chat (without a terminal, the conversation is scripted)
	@scripts/demo/run.sh

rides: ## Demo: the backend of a ride-hailing app controls the chat of a rider and a driver
	@scripts/demo/rides.sh $(ARGS)

cluster: ## Demo: start a cluster of three nodes, and kill one while two people talk
	@scripts/demo/cluster.sh

##@ Build

build: bootstrap ## Build optimised programs in target/release: rove-server and rove
	@scripts/web.sh --if-possible
	@cargo build --release --locked --workspace --bin rove-server --bin rove

package: ## Build a deb, an archive and a container image in target/package: ARGS="--revision 2"
	@packaging/package.sh $(ARGS)

sdk: ## Build the packages for Python, Kotlin and Swift in target/sdk: ARGS="encryption swift"
	@scripts/sdk.sh $(ARGS)

web: ## Build the npm packages, and the web chat that the next build of the server embeds
	@scripts/web.sh
	@scripts/react.sh

docs: ## Build the manual as a site with a search in target/docs; ARGS=--check also tests it
	@scripts/docs/site/run.sh $(ARGS)

##@ Check a change

test: ## Run the quick tests, or only those whose names contain NAME=a_reply
	@scripts/test.sh $(or $(if $(filter command line,$(origin NAME)),$(NAME)),--quick)

test-all: ## Run all tests: also faults, attacks, SDKs and browsers
	@scripts/test.sh

conformance: ## Examine the server and the clients from outside: ARGS="cluster terminal"
	@scripts/conformance.sh $(ARGS)

verify: ## Check format, lints, documentation, dependencies and scripts; changes no files
	@scripts/verify.sh $(ARGS)

fix: bootstrap-quick ## Format the code, and apply the automatic fixes of clippy
	@cargo fmt --all
	@cargo run --quiet --package rove-sdk
	@cargo clippy --workspace --all-targets --fix --allow-dirty --allow-staged
	@[ ! -d client-lib/web/node_modules ] || npm --prefix client-lib/web --silent run fix
	@[ ! -d client-lib/react/node_modules ] || npm --prefix client-lib/react --silent run fix
	@[ ! -d client-lib/react-native/node_modules ] || npm --prefix client-lib/react-native --silent run fix
	@[ ! -d apps/web/node_modules ] || npm --prefix apps/web --silent run fix
	@[ ! -d scripts/docs/site/node_modules ] || npm --prefix scripts/docs/site --silent run fix
	@scripts/checks/lint.sh --fix
	@ROVE_WRITE_EXAMPLES=1 cargo test --quiet --package rove-features --package rove-protocol --test protocol methods::
	@scripts/conformance.sh documents
	@$(MAKE) reference

reference: ## Build both programs, and generate the pages of docs/reference from them
	@scripts/programs.sh
	@ROVE_WRITE_SETTINGS=1 cargo test --workspace --lib --locked --quiet config::reference
	@bash -c '. scripts/lib.sh && ROVE_BIN=$$(target_dir)/debug "$$(python)" -B scripts/docs/reference/generate.py'

tools: ## Install optional tools, without which verify and test-all skip some checks
	@scripts/tools.sh

##@ Look for bugs, and measure

sim: ## Simulate a cluster under faults: RUNS=300 STEPS=12000 FAULTS=all; SEED=7 for one run
	@scripts/sim.sh SEED="$(SEED)" RUNS="$(RUNS)" STEPS="$(STEPS)" FAULTS="$(FAULTS)" BUG="$(BUG)" JOURNAL="$(or $(JOURNAL),$(HISTORY))"

sim-encrypted: ## Simulate encrypted conversations under faults: RUNS=2000 STEPS=60; SEED=7 for one run
	@scripts/sim.sh --encrypted SEED="$(SEED)" RUNS="$(or $(RUNS),$(if $(SEED),1,2000))" STEPS="$(STEPS)" FAULTS="$(FAULTS)" BUG="$(BUG)" JOURNAL="$(or $(JOURNAL),$(HISTORY))"

sim-dishonest: ## Simulate a server that lies about encryption: RUNS=2000 STEPS=24; SEED=7 for one run
	@scripts/sim.sh --dishonest SEED="$(SEED)" RUNS="$(or $(RUNS),$(if $(SEED),1,2000))" STEPS="$(STEPS)" FAULTS="$(FAULTS)" BUG="$(BUG)" JOURNAL="$(or $(JOURNAL),$(HISTORY))"

faults: bootstrap-quick ## Inject faults into three real nodes: FAULTS_SECONDS=600 FAULTS=F1,F22 SEED=1
	@FAULTS_SECONDS="$(FAULTS_SECONDS)" FAULTS="$(FAULTS)" SEED="$(SEED)" scripts/suites/faults.sh

abuse: bootstrap-quick ## Attack a server while ten people use it: ATTACK_SECONDS=10 ATTACKS=idle,posts
	@ATTACK_SECONDS="$(ATTACK_SECONDS)" ATTACKS="$(ATTACKS)" scripts/suites/abuse.sh

fuzz: ## Fuzz each target for FUZZ_SECONDS=60 (needs nightly Rust and cargo-fuzz)
	@scripts/suites/fuzz.sh

bench: ## Measure a release build; WHAT=help lists the measurements
	@for what in $(or $(WHAT),help); do scripts/bench.sh $$what $(ARGS) || exit; done

# Not listed: steps of other targets and of CI. docs/internals describes them.

bootstrap:
	@scripts/bootstrap.sh

bootstrap-quick:
	@scripts/bootstrap.sh --quick

release:
	@packaging/release.sh $(TAG)

sdk-encryption:
	@scripts/sdk.sh encryption $(ARGS)

test-package:
	@packaging/test/run.sh $(ARGS)

test-install: web sdk
	@scripts/suites/test-install.sh $(ARGS)

test-webkit: bootstrap-quick
	@scripts/suites/test-webkit.sh

test-arm64:
	@scripts/suites/test-arm64.sh $(ARGS)

trial-links:
	@scripts/suites/trial-links.sh

$(BENCHES): bench-%:
	@scripts/bench.sh $* $(ARGS)
