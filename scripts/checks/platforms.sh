#!/usr/bin/env bash
# Checks the Rust code for other systems with clippy. Needs none of their SDKs, and adds missing
# targets with rustup. Continues after a failure, so that one run shows all errors.
#
#   scripts/checks/platforms.sh [PLATFORM…]
#
#   macos          the whole workspace, with its tests
#   windows        the client library, its bindings and the terminal chat
#   android, ios   the client library and its bindings
#
# Without a platform, all are checked.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh

[ $# -gt 0 ] || set -- macos windows android ios
for platform; do
    case $platform in
        macos | windows | android | ios) ;;
        *) echo "usage: $0 [macos | windows | android | ios]…" >&2 && exit 2 ;;
    esac
done

collect_skips
failed=()
check() { step "$@" || failed+=("$1"); }

# Clippy does not link, so C code is not needed: `true` replaces its compilers, unless CC_<target>
# is set. The bindings of RocksDB need only the headers of clang itself.
export TARGET_CC=true TARGET_CXX=true TARGET_AR=true BINDGEN_EXTRA_CLANG_ARGS_aarch64_apple_darwin=-ffreestanding
# Without Xcode, SDKROOT must only exist.
command -v xcrun >/dev/null || export SDKROOT=/usr
# This flag keeps real builds for a target from using these results. It does not apply to macros and
# build scripts, which are shared with all other builds.
export RUSTFLAGS="${RUSTFLAGS:-} --cfg without_c"

# `lint TARGET ARGUMENT…` runs clippy for a target.
lint() {
    if has_target "$1" || rustup target add "$1" </dev/null; then
        check "lints for $1" cargo clippy --target "$@" --locked --keep-going --quiet -- -D warnings
    else
        skipped "lints for $1: rustup target add $1"
    fi
}

# server/node/Cargo.toml has the reason.
syncs_fully() {
    cargo tree --locked --quiet --package rove-server-node --target aarch64-apple-darwin --depth 1 --format '{p} {f}' |
        grep 'raft-engine .*std_fs' >/dev/null
}

client=(--package rove-client --package rove-ffi)
for platform; do
    case $platform in
        macos)
            lint aarch64-apple-darwin --workspace --all-targets
            check "F_FULLFSYNC for the Raft log" syncs_fully
            ;;
        # Rove has the same code for the target of MSVC.
        windows) lint x86_64-pc-windows-gnu "${client[@]}" --package rove-terminal ;;
        android) lint aarch64-linux-android "${client[@]}" ;;
        ios) lint aarch64-apple-ios "${client[@]}" ;;
    esac
done

conclude "checks for $*" "$SECONDS s" ${failed[@]+"${failed[@]}"}
