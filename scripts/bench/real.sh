#!/usr/bin/env bash
# Measures the loads of real use with built programs, and prints one table that compares them with
# Rove's aims. Arguments go to `rove-bench aims`. benches/README.md describes the variables.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh
. scripts/bench/lib.sh

seconds=${BENCH_SECONDS:-4}
rounds=${BENCH_ROUNDS:-5}
dir=${BENCH_DIR:-$(target_dir)/bench-real}
mkdir -p "$dir"

peers=()
if [ "${BENCH_PEERS:-1}" != 0 ]; then
    step "ejabberd and JetStream" env BENCH_DIR="$dir" benches/peers/run.sh --aims --rounds "$rounds" --seconds "$seconds"
    peers=(--peers "$dir/peers.json")
fi
step "the loads of real use" "$(bench_bin)/rove-bench" --dir "$dir" --json "$dir/aims.json" --turns "$rounds" \
    aims --seconds "$seconds" --keep "$dir/large" ${peers[@]+"${peers[@]}"} "$@"
