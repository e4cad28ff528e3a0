#!/usr/bin/env bash
# Builds the XCFramework with the library for iOS, the iOS simulator and macOS:
# `xcframework.sh HEADERS OUT`. package.sh calls it on a Mac. It needs Xcode, and installs the Rust
# targets below.
#
# THIS SCRIPT HAS NEVER RUN, because the project has no Mac. It follows the documentation of Xcode
# and Cargo.
set -euo pipefail
headers=$1 out=$2
cd "$(dirname "$0")/../../.."
. scripts/lib.sh

# The same versions as in Package.swift. The C compiler and Rust's linker read these variables.
export IPHONEOS_DEPLOYMENT_TARGET=15.0 MACOSX_DEPLOYMENT_TARGET=12.0
target=$(target_dir)
arguments=()

# `library NAME TARGET…` builds one library for all processors of a platform.
library() {
    local name=$1 each files=()
    shift
    rustup target add "$@"
    for each; do
        cargo rustc --locked --package rove-ffi --lib --crate-type staticlib --profile small --target "$each" \
            --features "${ROVE_SDK_FEATURES:-}"
        files+=("$target/$each/small/librove_ffi.a")
    done
    mkdir -p "$target/xcframework/$name"
    lipo -create "${files[@]}" -output "$target/xcframework/$name/librove_ffi.a"
    strip -S -x "$target/xcframework/$name/librove_ffi.a"
    arguments+=(-library "$target/xcframework/$name/librove_ffi.a" -headers "$headers")
}

library ios aarch64-apple-ios
library ios-simulator aarch64-apple-ios-sim x86_64-apple-ios
library macos aarch64-apple-darwin x86_64-apple-darwin
rm -rf "$out"
xcodebuild -create-xcframework "${arguments[@]}" -output "$out"
