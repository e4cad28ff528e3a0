#!/usr/bin/env bash
# Measures Rove and other systems side by side. Installs the others from Debian's packages if
# possible, builds, measures, and writes peers.md and peers.json. Arguments go to the program, for
# example `--only nats,etcd --rounds 3`; see --help. BENCH_DIR is the directory for data and
# results, and so selects the disk (default: in cargo's target directory). BENCH_BIN is a
# directory with peers, rove-bench and rove-server; then nothing is built.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh

scripts/bench/install.sh "nats-server etcd ejabberd epmd mosquitto" \
    nats-server:nats-server etcd-server:etcd ejabberd:ejabberdctl erlang-p1-sqlite3: mosquitto:mosquitto strace:strace
export PATH="$PATH:/usr/sbin:/sbin"

if [ -z "${BENCH_BIN:-}" ]; then
    cargo build --release --locked --workspace --bins
    cargo build --release --locked --manifest-path benches/peers/Cargo.toml --target-dir "$(target_dir)"
fi

dir=${BENCH_DIR:-$(target_dir)/bench-peers}
mkdir -p "$dir"
if [ "$(stat --file-system --format %T "$dir")" = tmpfs ]; then
    printf '%s is in memory, where an fsync costs nothing. Set BENCH_DIR to a directory on a disk.\n' "$dir" >&2
    exit 1
fi
# Servers inherit this limit of open files, and need it for the idle connections.
ulimit -S -n "$(ulimit -H -n)"
exec "${BENCH_BIN:-$(target_dir)/release}/peers" --dir "$dir" --out "$dir" "$@"
