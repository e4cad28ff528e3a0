#!/usr/bin/env bash
# Builds the npm package for React Native in target/react-native, with the native libraries for
# Android and iOS:
#
#   scripts/react-native.sh [encryption]
#
# It needs a Mac with Xcode, the NDK, cargo-ndk, a JDK and Node.js 20. It adds the Rust targets.
#
# THIS SCRIPT HAS NEVER RUN, because the project has no Mac and no NDK.
# scripts/suites/react-native.sh tests client-lib/react-native/package.sh, which is its last step.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh

fail() { echo "$*" >&2 && exit 1; }

case $* in
    "") features=c,previews ;;
    encryption) features=c,previews,encryption ;;
    *) echo "usage: $0 [encryption]" >&2 && exit 2 ;;
esac
xcodebuild -version >/dev/null 2>&1 || fail "The library for iOS needs a Mac with Xcode. Choose it with xcode-select."
command -v cargo-ndk >/dev/null || fail "The libraries for Android need the NDK, and: cargo install cargo-ndk"
has_node || fail "Install Node.js 20 or newer, with npm."

package=client-lib/react-native
crate=(--package rove-ffi --features "$features")
android_targets=(aarch64-linux-android armv7-linux-androideabi i686-linux-android x86_64-linux-android)
target=$(target_dir)
out=$target/react-native

android_libraries() {
    # Pages of 16 KiB, no function that Android 7 lacks, and an id for crash reports. Without a
    # soname, the app would look for the library under its path on the machine that built the app.
    RUSTFLAGS="-C link-arg=-Wl,-z,max-page-size=16384,-z,defs,--build-id=sha1,-soname,librove_ffi.so" \
        cargo ndk "${android_targets[@]/#/--target=}" --platform 24 --output-dir "$out/unstripped" \
        build --locked --profile small "${crate[@]}" || return
    client-lib/ffi/kotlin/android/strip.sh "$out/unstripped" "$out/stripped" || return
    mv "$out/stripped/lib" "$out/native/android" || return
    mv "$out/stripped/symbols.zip" "$out/android-symbols.zip" || return
    packaging/licences.sh "${crate[@]}" "${android_targets[@]/#/--target=}" >"$out/native/android/THIRD-PARTY.txt"
}

bindings() {
    local language
    cargo build --locked --quiet --workspace --bin rove-bindgen || return
    for language in kotlin swift; do
        "$target/debug/rove-bindgen" "$language" "$out/unstripped/arm64-v8a/librove_ffi.so" \
            "$out/generated/$language" >/dev/null || return
    done
    "$(python)" client-lib/ffi/patch.py kotlin "$out"/generated/{kotlin/chat/rove/,}rove.kt &&
        "$(python)" client-lib/ffi/patch.py swift "$out"/generated/{swift/,}Rove.swift
}

# Without macOS, whose framework has symbolic links, which npm does not pack.
ios_framework() {
    ROVE_SDK_FEATURES=$features ROVE_APPLE_SYSTEMS=ios ROVE_C_HEADER=$PWD/client-lib/c/include/rove.h \
        client-lib/ffi/swift/xcframework.sh "$out/generated/swift/RoveFFI.h" "$out/native/ios"
}

rm -rf "$out"
mkdir -p "$out/native/ios"
small_library
npm_packages client-lib/web "$package"
step "JavaScript" npm --prefix "$package" --silent run build
step "Rust targets" rustup target add "${android_targets[@]}"
step "libraries for Android" android_libraries
step "bindings" bindings
step "framework for iOS" ios_framework
step "package" "$package/package.sh" "$out/generated" "$out/native" "$out"
rm -rf "$out"/{generated,native,stripped,unstripped}
du -h "$out"/* >&2
