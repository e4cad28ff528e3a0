#!/usr/bin/env bash
# Builds the programs for packages in target/tuned. The server gets link-time optimisation (LTO) and
# profile-guided optimisation (PGO):
#
# 1. A first build counts its own branches and calls, while rove-bench puts loads on it.
# 2. A second build optimises for these counts.
#
#   scripts/tuned.sh [PROFILE]
#
# The counts differ in each run. To repeat the build of a release, give its file of counts, which ends
# in .profdata; the first step is then left out.
#
# The counts are kept until the server changes. LLVM_PROFDATA names the program that merges them, if
# rustup cannot install it. It must be as new as the LLVM of `rustc -vV`.
set -euo pipefail
given=${1:+$(realpath -e "$1")}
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
# Cargo does not keep builds with different flags side by side if they remap paths.
counting=$target/counting
counts=$out/counts
profile=$out/rove-server.profdata
merge=${LLVM_PROFDATA:-$(rustc --print sysroot)/lib/rustlib/$host/bin/llvm-profdata}

if [ -z "$given" ] && ! command -v "$merge" >/dev/null && ! rustup component add llvm-tools; then
    echo "error: there is no llvm-profdata. Run \`rustup component add llvm-tools\`, or set LLVM_PROFDATA" >&2
    exit 1
fi

# `build FLAG ARGUMENT…` runs cargo with one more flag for rustc, which may be empty, and keeps the
# paths of this machine out of the Rust code. Because of --target, build scripts and macros get no flags.
build() {
    local flags
    read -ra flags <<<"${RUSTFLAGS:-}"
    # The last prefix that matches counts.
    flags+=(--remap-path-prefix={"$PWD=/rove","$target=/target","${CARGO_HOME:-$HOME/.cargo}=/cargo"}
        "--remap-path-prefix=$(rustc --print sysroot)=/rust" ${1:+"$1"})
    CARGO_ENCODED_RUSTFLAGS=$(IFS=$'\x1f' && echo "${flags[*]}") \
        cargo build --target "$host" --locked --workspace "${@:2}"
}

train() {
    local load server=$counting/$host/tuned/rove-server
    build "-Cprofile-generate=$counts" --profile tuned --bin rove-server --target-dir "$counting"
    [ ! "$profile" -nt "$server" ] || return 0
    rm -rf "$counts"
    mkdir -p "$counts"
    for load in "${loads[@]}"; do
        # shellcheck disable=SC2086 # The words of a load are its arguments.
        step "training: $load" "$target/$host/release/rove-bench" --server-binary "$server" --dir "$out" $load >/dev/null
    done
    "$merge" merge --output "$profile" "$counts"
}

scripts/bootstrap.sh
mkdir -p "$out"
build "" --release --bin rove-bench --bin rove
if [ -z "$given" ]; then train; else cmp -s "$given" "$profile" || cp "$given" "$profile"; fi
build "-Cprofile-use=$profile" --profile tuned --bin rove-server
ln -f "$target/$host"/{tuned/rove-server,release/rove} "$out/"
