#!/usr/bin/env bash
# Builds the programs for packages in target/tuned. The server gets link-time optimisation (LTO) and
# profile-guided optimisation (PGO):
#
# 1. A first build counts its own branches and calls, while rove-bench puts loads on it.
# 2. A second build optimises for these counts.
#
# The counts are kept until the server changes. LLVM_PROFDATA names the program that merges them, if
# rustup cannot install it. It must be as new as the LLVM of `rustc -vV`.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh

# Code that no load runs is optimised for size, so each busy part of the server needs a load.
# `history`, `fan-out` and `catch-up` are left out: they show what PGO gains on other loads.
loads=(
    "pairs --seconds 4 --warm-up 0"
    "--nodes 3 pairs --rate 500 --seconds 4 --warm-up 0"
    "--nodes 3 posts --seconds 3 --warm-up 0"
    "--nodes 3 endurance --seconds 15"
    "--nodes 3 backend --conversations 2100 --rate 1000 --rounds 1 --seconds 1 --warm-up 0"
    "group --members 1000"
    "connect --conversations 1000 --seconds 1"
    "search --messages 20000"
    "backup --messages 50000 --seconds 1"
)

host=$(rustc -vV | sed -n 's/^host: //p')
target=$(target_dir)
out=$target/tuned
built=$target/$host/tuned/rove-server
counts=$out/counts
profile=$out/rove-server.profdata
merge=${LLVM_PROFDATA:-$(rustc --print sysroot)/lib/rustlib/$host/bin/llvm-profdata}

if ! command -v "$merge" >/dev/null && ! rustup component add llvm-tools; then
    echo "error: there is no llvm-profdata. Run \`rustup component add llvm-tools\`, or set LLVM_PROFDATA" >&2
    exit 1
fi

# Builds the server with one more flag. Because of --target, build scripts and macros do not get it.
build_server() {
    local flags
    read -ra flags <<<"${RUSTFLAGS:-}"
    flags+=("$1")
    CARGO_ENCODED_RUSTFLAGS=$(IFS=$'\x1f' && echo "${flags[*]}") \
        cargo build --profile tuned --target "$host" --locked --workspace --bin rove-server
}

train() {
    local load
    rm -rf "$counts"
    mkdir -p "$counts"
    for load in "${loads[@]}"; do
        # shellcheck disable=SC2086 # The words of a load are its arguments.
        step "training: $load" "$target/release/rove-bench" --server-binary "$built" --dir "$out" $load >/dev/null
    done
    "$merge" merge --output "$profile" "$counts"
}

scripts/bootstrap.sh
cargo build --release --locked --workspace --bin rove-bench --bin rove
build_server "-Cprofile-generate=$counts"
[ "$profile" -nt "$built" ] || train
build_server "-Cprofile-use=$profile"
ln -f "$built" "$target/release/rove" "$out/"
