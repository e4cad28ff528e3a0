#!/usr/bin/env bash
# Adds RoveFFI.xcframework for iOS, the iOS simulator and macOS to the package, with the dSYMs and
# the list of licences: `xcframework.sh HEADER PACKAGE`, with absolute paths. package.sh calls it on
# a Mac. It needs Xcode, and installs the Rust targets below. ROVE_APPLE_SYSTEMS=ios omits macOS.
#
# THIS SCRIPT HAS NEVER RUN, because the project has no Mac. It follows the documentation of Xcode
# and Cargo. `make trial-links` tests framework.sh.
set -euo pipefail
header=$1 package=$2
cd "$(dirname "$0")/../../.."
. scripts/lib.sh

apple_versions
small_library
# xcodebuild refuses a path to a dSYM that has a symbolic link.
target=$(cd "$(target_dir)" && pwd -P)
crate=(--package rove-ffi --features "${ROVE_SDK_FEATURES:-}")
ios=(aarch64-apple-ios)
simulator=(aarch64-apple-ios-sim x86_64-apple-ios)
macos=(aarch64-apple-darwin x86_64-apple-darwin)
all=("${ios[@]}" "${simulator[@]}")
[ "${ROVE_APPLE_SYSTEMS:-}" = ios ] || all+=("${macos[@]}")
arguments=()

# `framework SDK TARGET…` builds one framework for all processors of a platform.
framework() {
    local sdk=$1 out=$target/xcframework/$1 each processor slices=()
    shift
    for each; do
        cargo rustc --locked "${crate[@]}" --lib --crate-type staticlib --profile small --target "$each"
        processor=${each%%-*}
        slices+=("${processor/aarch64/arm64}=$target/$each/small/librove_ffi.a")
    done
    client-lib/ffi/swift/framework.sh "$sdk" "$header" "$package/THIRD-PARTY.txt" "$out" "${slices[@]}"
    arguments+=(-framework "$out/RoveFFI.framework" -debug-symbols "$out/RoveFFI.framework.dSYM")
}

rustup target add "${all[@]}"
packaging/licences.sh "${crate[@]}" "${all[@]/#/--target=}" >"$package/THIRD-PARTY.txt"
framework iphoneos "${ios[@]}"
framework iphonesimulator "${simulator[@]}"
[ "${ROVE_APPLE_SYSTEMS:-}" = ios ] || framework macosx "${macos[@]}"
rm -rf "$package/RoveFFI.xcframework"
xcodebuild -create-xcframework "${arguments[@]}" -output "$package/RoveFFI.xcframework"
