#!/usr/bin/env bash
# Simulates a cluster under faults. Needs neither libclang nor RocksDB.
#
#   scripts/sim.sh [--encrypted|--dishonest] [SEED=n] [RUNS=n] [STEPS=n]
#                  [FAULTS=all|none|name,…|-name,…] [BUG=name] [JOURNAL=file] [--hashes|--actions]
#
# With a seed it is one run, without one a batch. If a run fails, the output contains the command
# that repeats it. `--encrypted` simulates end-to-end encryption, and `--dishonest` a server that
# lies about it. Both use an optimised build.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh

optimise
profile=dev
if [[ ${1:-} == --encrypted || ${1:-} == --dishonest ]]; then profile=release; fi
cargo build --locked --profile "$profile" --workspace --bin rove-sim
exec "$(target_dir)/${profile/dev/debug}/rove-sim" "$@"
