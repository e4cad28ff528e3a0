#!/usr/bin/env bash
# Measures Rove and other systems side by side. Installs the others from Debian's packages if
# possible, builds `peers`, measures, and writes peers.md and peers.json. Arguments go to that
# program; see --help. README.md and ../README.md describe the variables.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh
. scripts/bench/lib.sh
. scripts/trixie.sh

scripts/bench/install.sh "nats-server etcd ejabberd epmd mosquitto" \
    nats-server:nats-server etcd-server:etcd ejabberd:ejabberdctl erlang-p1-sqlite3: mosquitto:mosquitto strace:strace
export PATH="$PATH:/usr/sbin:/sbin"

# Debian 12 has NATS 2.9, which cannot sync each write. The server of Debian 14 needs only glibc
# 2.34, so it runs from the cache.
nats=${BENCH_NATS:-$(cache_dir)/nats-forky/usr/sbin/nats-server}
unpack_nats() (
    partial=$(mktemp -d "$(cache_dir)/nats.XXXXXX") && cd "$partial" || exit
    trap 'rm -rf "$partial"' EXIT
    debian_apt forky "$partial/apt" update && debian_apt forky "$partial/apt" download nats-server &&
        dpkg-deb --extract nats-server_*.deb files && files/usr/sbin/nats-server --version &&
        mv files "$(cache_dir)/nats-forky"
)
if [ -z "${BENCH_NATS:-}" ] && [ ! -x "$nats" ] && command -v apt-get >/dev/null; then
    mkdir -p "$(cache_dir)"
    step "a current NATS" unpack_nats </dev/null || true
fi
if [ -n "${BENCH_NATS:-}" ] || [ -x "$nats" ]; then set -- --current-nats "$nats" "$@"; fi

if [ -z "${BENCH_BIN:-}" ]; then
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
exec "$(bench_bin)/peers" --dir "$dir" --out "$dir" "$@"
