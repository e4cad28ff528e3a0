#!/usr/bin/env bash
# Assembles the npm package, and writes it to OUT. scripts/react-native.sh calls it.
#
#   package.sh BINDINGS NATIVE OUT
#   package.sh BINDINGS --javascript-only OUT    for checks; no app builds with this package
#
# BINDINGS has rove.kt and Rove.swift, as client-lib/ffi/patch.py writes them. NATIVE has
# android/ABI/librove_ffi.so, android/THIRD-PARTY.txt and ios/RoveFFI.xcframework.
# Run `npm run build` first.
set -euo pipefail
[ $# -eq 3 ] || { echo "usage: $0 BINDINGS NATIVE|--javascript-only OUT" >&2 && exit 2; }
bindings=$1
native=$2
out=$3
here=$(cd "$(dirname "$0")" && pwd)
root=$here/../..
ffi=$root/client-lib/ffi

# React Native builds an app for these four by default.
abis=(arm64-v8a armeabi-v7a x86 x86_64)
slices=(ios-arm64 ios-arm64_x86_64-simulator)
package=$(mktemp -d)
trap 'rm -rf "$package"' EXIT

fail() { echo "$*" >&2 && exit 1; }

check_library() {
    [ -s "$1" ] || fail "$1 is missing. scripts/react-native.sh builds all libraries, on a Mac."
    grep -qaF rove_cancel "$1" || fail "$1 lacks the C API. Build it with the feature \`c\`."
}

add_libraries() {
    local abi slice
    for abi in "${abis[@]}"; do check_library "$native/android/$abi/librove_ffi.so"; done
    for slice in "${slices[@]}"; do
        check_library "$native/ios/RoveFFI.xcframework/$slice/RoveFFI.framework/RoveFFI"
    done
    for abi in "${abis[@]}"; do
        mkdir -p "$package/android/libs/$abi"
        cp "$native/android/$abi/librove_ffi.so" "$package/android/libs/$abi/"
    done
    cp "$native/android/THIRD-PARTY.txt" "$package/android/src/main/resources/META-INF/chat.rove/"
    cp -R "$native/ios/RoveFFI.xcframework" "$package/ios/"
}

add_own_files() {
    [ -s "$here/dist/index.js" ] || fail "$here/dist is missing. Run \`npm run build\` there."
    cp -R "$here"/{android,cpp,dist,ios,plugin,app.plugin.js,react-native.config.js,*.podspec,package.json,README.md} \
        "$root"/LICENSE-* "$package/"
    # Codegen reads the specifications in the app's build.
    mkdir "$package/src"
    cp "$here"/src/Native*.ts "$package/src/"
}

add_kotlin_adapter() {
    local adapter=$ffi/kotlin/android main=$package/android/src/main
    # In their own folders, because `rove.kt` and `Rove.kt` are the same file on macOS.
    mkdir -p "$main"/kotlin/{adapter,common} "$main/resources/META-INF/chat.rove"
    cp "$adapter"/src/main/kotlin/chat/rove/*.kt "$main/kotlin/adapter/"
    cp "$bindings/rove.kt" "$ffi"/kotlin/src/*.kt "$main/kotlin/common/"
    cp "$adapter/consumer-rules.pro" "$package/android/"
    cp "$root"/LICENSE-* "$main/resources/META-INF/chat.rove/"
    # A library has one manifest: that of the adapter, with the components of this package.
    {
        sed '/<\/application>/,$d' "$adapter/src/main/AndroidManifest.xml"
        sed '1,/<application>/d' "$here/android/src/main/AndroidManifest.xml"
    } >"$main/AndroidManifest.xml"
}

# Autolinking adds one pod, and a pod is one module. So the files of RoveIOS lose their import.
add_swift_adapter() {
    local adapter=$package/ios/adapter file
    mkdir -p "$adapter/RoveIOS"
    cp -R "$ffi/swift/Sources/Rove" "$adapter/"
    # The hooks replace the screen models, and the framework has the privacy manifest.
    rm -r "$adapter"/Rove/{Models,PrivacyInfo.xcprivacy}
    cp "$bindings/Rove.swift" "$adapter/Rove/"
    for file in "$ffi"/swift/Sources/RoveIOS/*.swift; do
        sed -E '/^(@_exported )?import Rove$/d' "$file" >"$adapter/RoveIOS/${file##*/}"
    done
}

add_own_files
add_kotlin_adapter
add_swift_adapter
npm --prefix "$package" pkg delete scripts devDependencies prettier
if [ "$native" = --javascript-only ]; then
    # npm refuses to publish a private package.
    npm --prefix "$package" pkg set private=true --json
else
    add_libraries
fi
mkdir -p "$out"
npm pack --silent --pack-destination "$out" "$package"
