#!/usr/bin/env bash
# Counts the costs of a message in the codec, apply, the fan-out and the client core with valgrind,
# and compares them with benches/instructions.json. The exit code is 1 if a count is more than 5 %
# higher. BENCH_KEEP=1 writes the file instead. Arguments select pieces of work.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh

if ! command -v valgrind >/dev/null; then
    printf 'skipped: valgrind is not installed\n' >&2
    exit 0
fi
# Builds only the measured code, without the server and RocksDB.
cargo build --release --locked --package rove-benches --no-default-features --features work --bin rove-instructions
keep=()
if [ -n "${BENCH_KEEP:-}" ]; then keep=(--keep); fi
step "costs per message" "$(target_dir)/release/rove-instructions" \
    --kept benches/instructions.json ${keep[@]+"${keep[@]}"} "$@"
