#!/usr/bin/env bash
# `scripts/bench.sh WHAT [ARGUMENT…]` runs a measurement in a release build.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh

what=${1:-}
shift || true
case $what in
    quick | real | backend | spread | import | start | trace | micro | load | peers) scripts/bootstrap.sh ;;
esac
case $what in
    quick | real | load | instructions) "scripts/bench/$what.sh" "$@" ;;
    failover | peers | roaming) "benches/$what/run.sh" "$@" ;;
    micro) cargo bench --package rove-benches --features micro "$@" ;;
    backend)
        cargo build --release --locked --workspace --bin rove-server --bin rove-bench
        dir=${BENCH_DIR:-$(target_dir)/tmp}
        mkdir -p "$dir"
        "$(target_dir)/release/rove-bench" --nodes 3 --dir "$dir" backend "$@"
        ;;
    spread)
        cargo build --release --locked --workspace --bin rove-server --bin rove-bench --example count-rows
        dir=${BENCH_DIR:-$(target_dir)/tmp}
        mkdir -p "$dir"
        for nodes in 3 6 9; do "$(target_dir)/release/rove-bench" --nodes "$nodes" --dir "$dir" spread "$@"; done
        ;;
    import)
        cargo build --release --locked --workspace --bin rove-server
        benches/import/run.py "$(target_dir)/release" "$@"
        ;;
    start)
        cargo build --release --locked --workspace --bin rove-server --bin rove-start
        benches/start/run.py "$(target_dir)/release" "$@"
        ;;
    trace)
        cargo build --release --locked --workspace --bin rove-server --bin rove-bench
        benches/trace/run.py "$(target_dir)/release" "$@"
        ;;
    *)
        cat <<'END'
usage: make bench WHAT=NAME [ARGS=…]     without WHAT, micro and load

  quick          check in a few minutes that nothing became much slower
  instructions   check that a message does not need more instructions
  micro          the micro benchmarks
  load           a server under load: BENCH_SECONDS=10 for each kind of load
  real           real clients, a large group and a large store
  backend        an app's back end on three nodes: ARGS="--only table,check,webhooks"
  spread         applies, rows and remote reads of 3, 6 and 9 nodes after `cluster spread`
  import         the import of a Slack export, up to a million messages
  start          the start of a phone app with 1,000 and 10,000 conversations
  trace          each packet, wake-up and sync of one message (needs root): ARGS="--nodes 1"
  peers          NATS, etcd, Mosquitto and others: ARGS="--only nats,etcd --seconds 5"
  failover       a leader's faults beside etcd and JetStream, and regions (needs root): ARGS="--jobs 6"
  roaming        Socket.IO and MQTT on a changing network (needs root): ARGS="--skip idle"
END
        [ "$what" = help ] || { printf '\nThere is no measurement "%s".\n' "$what" >&2 && exit 2; }
        ;;
esac
