#!/usr/bin/env bash
# Measures the time until service returns after a fault, and a post across regions; see --help.
# Installs etcd and NATS if possible, and builds optimised programs, unless --bin-dir names others.
# BENCH_DIR is the directory for data and results (default: in cargo's target directory).
set -euo pipefail
caller=$PWD
cd "$(dirname "$0")/../.."
. scripts/lib.sh
. scripts/bench/lib.sh

benches=$PWD/benches
installs=yes builds=yes
for argument in "$@"; do
    case $argument in
    -h | --help) installs="" builds="" ;;
    --bin-dir | --bin-dir=*) builds="" ;;
    esac
done

target=$(target_dir)
# Paths in the arguments are relative to the caller's directory.
benchmark() {
    bin=$(bench_bin)
    cd "$caller"
    # The namespaces and the devices are those of the roaming benchmark.
    PYTHONPATH=$benches/roaming exec "$(python)" -B "$benches/failover/main.py" \
        --bin-dir "$bin" --out "${BENCH_DIR:-$target/bench-failover}" "$@"
}

if [ -n "$installs" ]; then
    scripts/bench/install.sh "nats-server etcd nftables" \
        nats-server:nats-server etcd-server:etcd iproute2:ip nftables:nft strace:strace
fi

if [ -n "$builds" ]; then
    # Reports wrong arguments and missing tools before the long build.
    (benchmark --check "$@")
    build_for_bench --bin rove-device
fi
benchmark "$@"
