#!/usr/bin/env bash
# Measures a server under each kind of load, for docs/reference/performance.md.
#
# BENCH_SECONDS  the time for each kind of load (default: 10)
# BENCH_DIR      the directory for the server's data, and so the disk to measure (default: in
#                cargo's target directory; the one for temporary files may be in memory, without
#                real fsyncs)
# BENCH_OUT      the directory for the results, in JSON and SVG
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh

cargo build --release --locked --workspace --bins
bench="$(target_dir)/release/rove-bench"
seconds=${BENCH_SECONDS:-10}
dir=${BENCH_DIR:-$(target_dir)/bench-load}
out=${BENCH_OUT:-$(target_dir)/bench-load/out}
mkdir -p "$dir" "$out"

# `measure NAME NODES MODE…` measures one kind of load and writes $out/NAME.json and $out/NAME.svg.
measure() {
    local name=$1 nodes=$2
    shift 2
    step "$name" "$bench" --dir "$dir" --nodes "$nodes" --json "$out/$name.json" --svg "$out/$name.svg" "$@"
}

measure floor 1 floor --seconds "$seconds"
for nodes in 1 3; do
    measure "pairs-$nodes" "$nodes" pairs --seconds "$seconds"
    measure "pairs-due-$nodes" "$nodes" pairs --rate 500 --seconds "$seconds"
    measure "logs-$nodes" "$nodes" logs
    measure "one-by-one-$nodes" "$nodes" posts --sessions 1 --window 1 --seconds "$seconds"
    measure "posts-$nodes" "$nodes" posts --seconds "$seconds"
    measure "posts-full-$nodes" "$nodes" posts --sessions 64 --window 64 --seconds "$seconds"
    measure "posts-due-$nodes" "$nodes" posts --rate 20000 --seconds "$seconds"
    measure "latency-100-$nodes" "$nodes" latency --rate 100 --seconds "$seconds"
    measure "latency-1000-$nodes" "$nodes" latency --rate 1000 --seconds "$seconds"
    measure "fan-out-$nodes" "$nodes" fan-out --seconds "$seconds"
    measure "fan-out-due-$nodes" "$nodes" fan-out --rate 100 --seconds "$seconds"
    measure "path-$nodes" "$nodes" path --seconds "$seconds"
    measure "storm-$nodes" "$nodes" storm --seconds "$seconds"
    measure "catch-up-$nodes" "$nodes" catch-up
    measure "recovery-$nodes" "$nodes" recovery --seconds "$seconds"
    measure "rest-$nodes" "$nodes" rest --seconds "$seconds"
done
measure search 1 search
measure search-million 1 search --messages 1000000
measure idle 1 idle --seconds "$seconds"
printf 'the results are in %s\n' "$out"
