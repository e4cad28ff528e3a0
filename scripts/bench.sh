#!/usr/bin/env bash
# `scripts/bench.sh WHAT [ARGUMENT…]` runs a measurement in a release build. benches/README.md
# describes the variables.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh
. scripts/bench/lib.sh

what=${1:-}
shift || true

# `programs TARGET…` builds the programs, and sets $bin to their directory.
programs() {
    build_for_bench "$@"
    bin=$(bench_bin)
}

# Runs rove-bench with its data on a disk. The directory for temporary files may be in memory.
bench() {
    local dir=${BENCH_DIR:-$(target_dir)/bench-load}
    mkdir -p "$dir"
    "$bin/rove-bench" --dir "$dir" "$@"
}

case $what in
    instructions) scripts/bench/instructions.sh "$@" ;;
    failover | jsi | roaming) "benches/$what/run.sh" "$@" ;;
    peers)
        programs --bin rove-bench
        benches/peers/run.sh "$@"
        ;;
    real)
        programs --bin rove-bench
        scripts/bench/real.sh "$@"
        ;;
    quick)
        programs --bin rove-bench
        bench --turns "${BENCH_ROUNDS:-3}" quick ${BENCH_KEEP:+--keep} "$@"
        ;;
    load)
        programs --bin rove-bench
        bench "${@:-help}"
        ;;
    backend | overload | endurance)
        programs --bin rove-bench
        bench --nodes 3 "$what" "$@"
        ;;
    spread)
        programs --bin rove-bench --example count-rows
        for nodes in 3 6 9; do bench --nodes "$nodes" spread "$@"; done
        ;;
    import)
        programs
        benches/import/run.py "$bin" "$@"
        ;;
    start)
        programs --bin rove-start
        benches/start/run.py "$bin" "$@"
        ;;
    trace)
        programs --bin rove-bench
        benches/trace/run.py "$bin" "$@"
        ;;
    *)
        cat <<'END'
usage: make bench WHAT=NAME [ARGS=…]

  quick          check in a few minutes that nothing became much slower
  instructions   check that a message needs no more instructions, allocations, copies or keys
  load           one load of rove-bench: ARGS="--nodes 3 posts"; without ARGS, their list
  overload       three nodes get twice the posts that they can take
  endurance      real clients come and go on three nodes for an hour: ARGS="--seconds 600"
  real           real clients, a large group and a large store
  backend        an app's back end on three nodes: ARGS="--only table,webhooks"
  spread         applies, rows and remote reads of 3, 6 and 9 nodes after `cluster spread`
  import         the import of a Slack export, up to a million messages
  start          the start of a phone app with 1,000 and 10,000 conversations
  jsi            the time that React Native's JSI adds to a call (needs Linux)
  trace          each packet, wake-up and sync of one message (needs root): ARGS="--nodes 1"
  peers          NATS, etcd, Mosquitto and others: ARGS="--only nats,etcd --seconds 5"
  failover       a leader's faults beside etcd and JetStream, and regions (needs root): ARGS="--jobs 6"
  roaming        Socket.IO and MQTT on a changing network (needs root): ARGS="--skip idle"
END
        [ "$what" = help ] || { printf '\nThere is no measurement "%s".\n' "$what" >&2 && exit 2; }
        ;;
esac
