#!/usr/bin/env bash
# Measures the loads of real use, and prints one table that compares them with Rove's aims.
# benches/README.md describes the loads. Arguments go to `rove-bench aims`, for example
# `--only pairs,group` or `--against OLD/rove-server`.
#
# BENCH_SECONDS  the time of each measurement (default: 4)
# BENCH_ROUNDS   the turns of each system and each program (default: 3); the medians count
# BENCH_PEERS=0  leaves out ejabberd and JetStream
# BENCH_BIN      a directory with rove-bench, rove-server and peers; then nothing is built
# BENCH_DIR      the directory for data and results, and so the disk. The large store stays in
#                large/ for the next run; remove it to fill it with the present server
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh

seconds=${BENCH_SECONDS:-4}
rounds=${BENCH_ROUNDS:-3}
dir=${BENCH_DIR:-$(target_dir)/bench-real}
bin=${BENCH_BIN:-$(target_dir)/release}
mkdir -p "$dir"
if [ -z "${BENCH_BIN:-}" ]; then cargo build --release --locked --workspace --bins; fi

peers=()
if [ "${BENCH_PEERS:-1}" != 0 ]; then
    step "ejabberd and JetStream" env BENCH_DIR="$dir" benches/peers/run.sh --aims --rounds "$rounds" --seconds "$seconds"
    peers=(--peers "$dir/peers.json")
fi
step "the loads of real use" "$bin/rove-bench" --dir "$dir" --json "$dir/aims.json" --turns "$rounds" \
    aims --seconds "$seconds" --keep "$dir/large" ${peers[@]+"${peers[@]}"} "$@"
