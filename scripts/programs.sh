#!/usr/bin/env bash
# Builds `rove-server` and `rove` with the profile and the features of the tests, so that all share
# compiled dependencies. It prints its progress, and estimates the remaining time.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh
. scripts/progress.sh

tree() { cargo tree --locked --quiet --prefix none --package rove-server --package rove-terminal "$@"; }

# Left to itself, cargo would compile the server last, on one core. So the libraries come first,
# beside RocksDB. Then the server compiles beside the client.
libraries() {
    tree --package rove-client --edges normal,no-proc-macro --depth 1 |
        awk 'NF && $1 !~ /^(rocksdb|rove-(server|terminal|client|client-core))$/ { print "--package=" $1 "@" substr($2, 2) }'
}

build() { cargo build --locked --quiet --message-format json-render-diagnostics "$@" >>"$messages"; }

scripts/bootstrap.sh --compilers
cargo fetch --locked --target "$(rustc --print host-tuple)"
crates=$(tree --edges no-dev | awk 'NF && !seen[$1, $2]++ { count++ } END { print count }')

messages=$(mktemp "${TMPDIR:-/tmp}/rove-build.XXXXXX")
# The reporter ends when the file is gone.
trap 'rm -f "$messages"' EXIT
report_progress "$messages" "$crates" >&2 &

# A pipe carries no data here. Unlike a background job, both of its sides get an interrupt.
# shellcheck disable=SC2046 # Each line is a flag.
scripts/bootstrap.sh --quick >&2 | build --lib --package rove-features $(libraries)
build --workspace --bin rove-server --bin rove
