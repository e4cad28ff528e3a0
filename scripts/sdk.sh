#!/usr/bin/env bash
# Builds the packages for app developers in target/sdk: the client library with its Python, Kotlin
# and Swift code. Each package contains a note about which of its parts were tested.
#
#   scripts/sdk.sh [release | encryption | debug] [python | kotlin | swift]…
#
#   encryption   the same packages with end-to-end encryption
#   debug        packs the library of the tests into target/sdk-debug, unless nothing has changed.
#                It builds fast, but the library is large and slow.
#
# Without a language, all are built. The package of another language stays while it is up to date.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh

profile=release languages=()
for argument; do
    case $argument in
        release | encryption | debug) profile=$argument ;;
        python | kotlin | swift) languages+=("$argument") ;;
        *) echo "usage: $0 [release | encryption | debug] [python | kotlin | swift]…" >&2 && exit 2 ;;
    esac
done
[ ${#languages[@]} -gt 0 ] || languages=(python kotlin swift)
if ! "$(python)" -c 'import sys; sys.exit(sys.version_info < (3, 9))' 2>/dev/null; then
    echo "The packages of all languages are built with Python. Install python3, version 3.9 or newer." >&2
    exit 1
fi

# For the scripts of the languages: the features of the library, and whether it is for the tests.
export ROVE_SDK_FEATURES="" ROVE_SDK_DEBUG=""
case $profile in
    release) build=(--package rove-ffi --profile small) built=small to=sdk ;;
    encryption)
        ROVE_SDK_FEATURES=encryption
        build=(--package rove-ffi --profile small --features encryption) built=small to=sdk
        ;;
    # The whole workspace, like the tests, so that all dependencies are compiled already. It has
    # previews and encryption, because the terminal chat enables them, and the C API.
    debug) build=(--workspace --lib --features rove-ffi/c) built=debug to=sdk-debug ROVE_SDK_DEBUG=yes ;;
esac
target=$(target_dir)
out=$target/$to
case $(uname -s) in
    Darwin) library=librove_ffi.dylib ;;
    MINGW* | MSYS*) library=rove_ffi.dll ;;
    *) library=librove_ffi.so ;;
esac

# `stripped TO` copies the library without the symbols, which only debuggers need and which are most
# of the file. On Windows they are in another file.
stripped() {
    cp "$target/$built/$library" "$1" || return
    [[ $profile == debug || $library == *.dll ]] || strip -x "$1"
}

# Prints the size of the library without the decoders for previews, as apps for phones contain it.
print_size() {
    local copy=$target/$built/stripped-$library
    stripped "$copy" && printf '%s has %d bytes\n' "$library" "$(wc -c <"$copy")" >&2
}

# Prints a checksum of everything that the packages are made from. Cargo.lock has the version of the
# generator.
inputs() {
    {
        find "$target/$built/$library" client-lib/ffi client-lib/sdk/*.rove scripts/{sdk,lib}.sh Cargo.lock LICENSE-* \
            packaging/licences.sh -type f -exec cksum {} + | LC_ALL=C sort
        cksum "$(kotlin_home)/lib/kotlin-stdlib.jar" "$(jna)" 2>/dev/null || true
    } | cksum
}

# `pack LANGUAGE` generates the bindings of a language, and builds its package.
pack() {
    local bindings=$out/generated/$1
    rm -rf "$bindings"
    "$target/debug/rove-bindgen" "$1" "$target/$built/$library" "$bindings" >/dev/null &&
        "client-lib/ffi/$1/package.sh" "$bindings" "$out/$library" "$out" &&
        touch "$bindings/packed"
}

if [ "$profile" = debug ]; then
    step "library and generator" cargo build --locked --quiet "${build[@]}" --bin rove-bindgen
else
    small_library
    if [ "$(uname -sm)" = "Linux x86_64" ]; then
        step "library for phones" cargo build --locked --quiet "${build[@]}"
        step "size for phones" print_size
    fi
    step "library" cargo build --locked --quiet "${build[@]}" --features previews
    step "generator" cargo build --locked --quiet --workspace --bin rove-bindgen
fi

sum=$(inputs)
if [ "$(cat "$out/generated/inputs" 2>/dev/null)" != "$sum" ]; then
    rm -rf "$out"
    mkdir -p "$out/generated"
    stripped "$out/$library"
    packaging/licences.sh --package rove-ffi --features "previews $ROVE_SDK_FEATURES ${ROVE_SDK_DEBUG:+encryption}" \
        >"$out/THIRD-PARTY.txt"
    echo "$sum" >"$out/generated/inputs"
fi
for language in "${languages[@]}"; do
    if [ "$profile" = debug ] && [ -e "$out/generated/$language/packed" ]; then
        # Without a compiler, each run reports the skipped package for the JVM.
        if [ "$language" != kotlin ] || [ -d "$out/maven" ]; then continue; fi
    fi
    step "$language" pack "$language"
done

printf '\n%s\n' "$out" >&2
(cd "$out" && find . -maxdepth 1 -type f -exec du -h {} + | sort -k 2) >&2
