#!/usr/bin/env bash
# Links the client library for Android and iOS on Linux, to estimate its size and to list what it
# imports. Fails if the privacy manifest does not match the imports on iOS, or if the library does
# not suit Android's pages of 16 KB.
#
# The results cannot run on a phone: the C code is compiled with the headers of musl and of macOS,
# which zig provides. The script installs clang, lld and llvm, and needs micromamba or conda.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh

need clang:clang ld.lld:lld llvm-ar:llvm
for target in aarch64-linux-android aarch64-apple-ios aarch64-unknown-linux-musl; do
    has_target "$target" || rustup target add "$target"
done
headers=$(cache_dir)/zig/lib/zig/libc/include
if [ ! -d "$headers" ]; then
    conda=$(command -v micromamba || command -v conda) || { echo "install micromamba, which fetches zig" >&2 && exit 1; }
    step "headers" "$conda" create -y -q -p "$(cache_dir)/zig" --override-channels -c conda-forge --no-deps \
        zig_impl_linux-64=0.15.2
fi

cross=$(target_dir)/cross
out=$cross/links
rustlib=$(rustc --print sysroot)/lib/rustlib
mkdir -p "$out/system"
export TARGET_CC=clang TARGET_AR=llvm-ar

# `build TARGET TYPE [FLAG…]` builds the library as the packages for apps do.
build() {
    cargo rustc --locked --quiet --package rove-ffi --lib --profile small --target-dir "$cross" --target "$1" \
        --crate-type "$2" -- "${@:3}"
}

android() {
    local library target=aarch64-linux-android28
    for library in c m dl log; do : >"$out/system/lib$library.so"; done
    cp "$rustlib/aarch64-unknown-linux-musl/lib/self-contained/libunwind.a" "$out/system/"
    TARGET_CFLAGS="--target=$target -nostdlibinc -isystem $headers/aarch64-linux-musl -isystem $headers/generic-musl \
        -D__errno_location=__errno" build aarch64-linux-android cdylib -C linker=clang -L "$out/system" \
        -C link-args="--target=$target -fuse-ld=lld -nostdlib -Wl,-z,max-page-size=16384" || return
    llvm-strip -o "$out/android.so" "$cross/aarch64-linux-android/small/librove_ffi.so"
}

# An app keeps only the code that the exported functions reach.
ios() {
    local linker
    linker=$rustlib/$(rustc -vV | sed -n 's/^host: //p')/bin/rust-lld
    SDKROOT=/usr IPHONEOS_DEPLOYMENT_TARGET=15.0 TARGET_CFLAGS="-nostdlibinc -isystem $headers/any-macos-any" \
        build aarch64-apple-ios staticlib || return
    "$linker" -flavor darwin -dylib -arch arm64 -platform_version ios 15.0 15.0 -undefined dynamic_lookup \
        -dead_strip -S -x -exported_symbol '_uniffi_rove_*' -exported_symbol '_ffi_rove_*' \
        -u _ffi_rove_ffi_uniffi_contract_version -o "$out/ios.dylib" "$cross/aarch64-apple-ios/small/librove_ffi.a"
}

has_large_pages() {
    local alignments
    alignments=$(llvm-readelf --program-headers "$out/android.so" | awk '$1 == "LOAD" { print $NF }' | sort -u)
    [ "$alignments" = 0x4000 ]
}

step "Android" android
step "iOS" ios
step "pages of 16 KB" has_large_pages
llvm-nm --dynamic --undefined-only --just-symbol-name "$out/android.so" >"$out/android-imports.txt"
llvm-nm --undefined-only --just-symbol-name "$out/ios.dylib" >"$out/ios-imports.txt"
for file in android.so ios.dylib; do
    printf '%-12s %9d bytes, %9d compressed, %d imports\n' "$file" "$(wc -c <"$out/$file")" \
        "$(gzip -9 <"$out/$file" | wc -c)" "$(wc -l <"$out/${file%.*}-imports.txt")"
done
step "privacy manifest" "$(python)" scripts/checks/privacy.py client-lib/ffi/swift/Sources/Rove/PrivacyInfo.xcprivacy \
    "$out/ios-imports.txt"
