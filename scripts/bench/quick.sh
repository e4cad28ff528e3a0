#!/usr/bin/env bash
# Detects large slowdowns, also on a busy machine: measures Rove relative to a plain QUIC echo in
# the same run, and compares the ratios with benches/baseline.json. The exit code is 1 if one is
# worse than the tolerance in that file.
#
# BENCH_ROUNDS  the number of rounds (default: 3)
# BENCH_KEEP=1  writes the file instead
# BENCH_DIR     as in load.sh
# BENCH_BIN     a directory with rove-bench and rove-server; then nothing is built
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh

if [ -z "${BENCH_BIN:-}" ]; then cargo build --release --locked --workspace --bins; fi
bin=${BENCH_BIN:-$(target_dir)/release}
dir=${BENCH_DIR:-$(target_dir)/bench-load}
mkdir -p "$dir"
keep=()
if [ -n "${BENCH_KEEP:-}" ]; then keep=(--keep); fi
step "comparison with a plain QUIC echo" "$bin/rove-bench" --dir "$dir" \
    quick --baseline benches/baseline.json --rounds "${BENCH_ROUNDS:-3}" ${keep[@]+"${keep[@]}"}
