#!/usr/bin/env bash
# Builds the packages for app developers in target/sdk: the client library with its Python, Kotlin
# and Swift code. Each package contains a note about which of its parts were tested.
#
# `scripts/sdk.sh encryption` builds the same packages with end-to-end encryption.
#
# `scripts/sdk.sh debug` packs the library of the tests into target/sdk-debug. It builds fast, but
# the library is large and slow.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh

profile=${1:-release}
# The features of the library. swift/xcframework.sh reads them too.
export ROVE_SDK_FEATURES=
case $profile in
    release) build=(--package rove-ffi --profile small) built=small to=sdk budget=8200000 ;;
    encryption)
        ROVE_SDK_FEATURES=encryption
        build=(--package rove-ffi --profile small --features encryption) built=small to=sdk budget=10200000
        ;;
    # The whole workspace, like the tests, so that all dependencies are compiled already. It has
    # previews and encryption, because the terminal chat enables them.
    debug) build=(--workspace --lib) built=debug to=sdk-debug ;;
    *) printf 'usage: scripts/sdk.sh [release | encryption | debug]\n' >&2 && exit 2 ;;
esac
target=$(target_dir)
out=$target/$to
case $(uname -s) in
    Darwin) library=librove_ffi.dylib ;;
    *) library=librove_ffi.so ;;
esac

generate() {
    local language
    for language in python kotlin swift; do
        "$target/debug/rove-bindgen" generate --library "$target/$built/$library" --language "$language" --no-format \
            --out-dir "$out/generated/$language" >/dev/null
    done
}

# Removes the symbols, which only debuggers need and which are most of the file.
stripped() {
    cp "$target/$built/$library" "$out/"
    [ "$profile" = debug ] || strip -x "$out/$library"
}

# Limits the size of the library without the decoders for previews, because it makes every app for
# phones larger. If it has to grow, raise the limit above and in docs/sdk/platforms.md.
within_budget() {
    local size
    [ "$(uname -sm)" = "Linux x86_64" ] || return 0
    size=$(wc -c <"$out/$library")
    [ "$size" -le "$budget" ] && return
    printf '%s has %d bytes; the limit is %d. Find the reason with "cargo bloat" or "nm --size-sort".\n' "$library" "$size" "$budget" >&2
    return 1
}

rm -rf "$out"
mkdir -p "$out"
step "library" cargo build --locked --quiet "${build[@]}"
step "generator" cargo build --locked --quiet --workspace --bin rove-bindgen
step "bindings" generate
step "symbols" stripped
if [ "$profile" != debug ]; then
    step "size for phones" within_budget
    step "library for desktops" cargo build --locked --quiet "${build[@]}" --features previews
    step "symbols" stripped
fi
for language in python kotlin swift; do
    package=client-lib/ffi/$language/package.sh
    [ ! -x "$package" ] || step "$language" "$package" "$out/generated/$language" "$out/$library" "$out"
done

printf '\n%s\n' "$out" >&2
(cd "$out" && find . -maxdepth 1 -type f -exec du -h {} + | sort -k 2) >&2
