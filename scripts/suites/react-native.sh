#!/usr/bin/env bash
# Checks the package for React Native as far as Linux can without Gradle and Xcode. It installs the
# packed package in a copy of the sample app, runs the real tools of React Native and Expo on it,
# and compiles the native sources against stand-ins for the systems.
#
#   scripts/suites/react-native.sh [SDK]
#
# SDK is the result of `scripts/sdk.sh debug kotlin swift`, which runs if the argument is missing.
# The script installs clang, cmake and ruby. It needs Node.js 20, micromamba or conda, and the tools
# of `make tools`.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh

root=$PWD
source=$root/client-lib/react-native
tests=$source/test/packaging
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
app=$work/app
modules=$app/node_modules
react_native=$modules/react-native
# The package without libraries, as npm has installed it.
installed=$modules/rove-react-native
# The package with empty functions as its libraries.
complete=$work/complete/package
export CI=1 EXPO_NO_TELEMETRY=1 EXPO_OFFLINE=1 EXPO_NO_GIT_STATUS=1

fail() { echo "$*" >&2 && exit 1; }
expect() { grep -qF -- "$1" "$2" || fail "$2 lacks: $1"; }

# `quietly COMMAND…` shows the output of a command only if it fails.
quietly() { "$@" >"$work/output" 2>&1 || fail "$(cat "$work/output")"; }

# `refused REASON COMMAND…` fails unless the command fails with this reason.
refused() {
    if "${@:2}" >"$work/output" 2>&1; then fail "${*:2} succeeds, but should report: $1"; fi
    # CMake wraps its messages.
    [[ $(tr -s '\n ' ' ' <"$work/output") == *"$1"* ]] || fail "$(cat "$work/output")"
}

install_in_sample() {
    npm_packages client-lib/web "$source"
    npm --prefix "$source" --silent run build
    mkdir "$work/bindings" "$app"
    cp "$sdk/generated/kotlin/chat/rove/rove.kt" "$sdk/swift/Sources/Rove/Rove.swift" "$work/bindings/"
    quietly "$source/package.sh" "$work/bindings" --javascript-only "$work"
    cp -R apps/react-native/{src,index.js,app.json,package.json,package-lock.json,tsconfig.json} "$app/"
    quietly in_app npm ci --ignore-scripts --no-audit
    quietly in_app npm install --ignore-scripts --no-audit "$work"/rove-react-native-*.tgz
    expect '"private": true' "$installed/package.json"
}

# Adds one library after the other. Packing must fail until the last one is there.
libraries() {
    local file pack=("$source/package.sh" "$work/bindings" "$work/native" "$work/complete")
    local files=(android/{arm64-v8a,armeabi-v7a,x86,x86_64}/librove_ffi.so
        ios/RoveFFI.xcframework/ios-arm64{,_x86_64-simulator}/RoveFFI.framework/RoveFFI)
    refused "Use scripts/react-native.sh" npm pack --dry-run "$source"
    printf 'void rove_%s(void) {}\n' open call cancel close |
        clang -shared -xc - -Wl,-soname,librove_ffi.so -o "$work/empty.so"
    for file in "${files[@]}"; do
        refused "$file is missing" "${pack[@]}"
        mkdir -p "$(dirname "$work/native/$file")"
        cp "$work/empty.so" "$work/native/$file"
    done
    echo "another library" >"$work/native/$file"
    refused "lacks the C API" "${pack[@]}"
    cp "$work/empty.so" "$work/native/$file"
    echo "licences" >"$work/native/android/THIRD-PARTY.txt"
    quietly "${pack[@]}"
    tar -xf "$work"/complete/*.tgz -C "$work/complete"
    for file in "${files[@]}"; do cmp "$work/empty.so" "$complete/${file/#android/android/libs}"; done
    if grep '"private"' "$complete/package.json"; then fail "the complete package cannot be published"; fi
}

in_app() { (cd "$app" && "$@"); }

prebuild() { quietly in_app node --test "$tests/prebuild.test.mjs"; }

autolinking() { quietly in_app node --test "$tests/autolinking.test.mjs"; }

# With the commands of Gradle's plugin, and of `pod install`.
codegen() {
    local android=$work/codegen/android ios=$work/codegen/ios/build/generated/ios/ReactCodegen name java_package
    name=$(npm --prefix "$installed" pkg get codegenConfig.name | tr -d '"')
    java_package=$(npm --prefix "$installed" pkg get codegenConfig.android.javaPackageName | tr -d '"')
    mkdir -p "$android"
    node "$modules/@react-native/codegen/lib/cli/combine/combine-js-to-schema-cli.js" --platform android \
        "$android/schema.json" "$installed/src"
    node "$react_native/scripts/generate-specs-cli.js" --platform android --schemaPath "$android/schema.json" \
        --outputDir "$android" --libraryName "$name" --javaPackageName "$java_package"
    expect 'moduleName == "RoveNotifications"' "$android/jni/RoveSpec-generated.cpp"
    expect 'NAME = "Rove"' "$android/java/chat/rove/reactnative/NativeRoveSpec.java"
    quietly node "$react_native/scripts/generate-codegen-artifacts.js" --path "$app" --targetPlatform ios \
        --outputPath "$work/codegen/ios"
    expect '@"Rove": @"RoveModuleProvider"' "$ios/RCTModuleProviders.mm"
    expect '@"RoveNotifications": @"RoveNotificationsModule"' "$ios/RCTModuleProviders.mm"
    cp -R "$ios" "$work/codegen/headers"
}

types() { "$root/client-lib/web/node_modules/.bin/tsc" --project "$app"; }

metro() {
    local platform bundle
    # Metro keeps its cache in TMPDIR.
    TMPDIR=$work quietly in_app "$modules/.bin/expo" export --platform android --platform ios --no-bytecode \
        --max-workers 1 --output-dir "$work/export"
    for platform in android ios; do
        bundle=$work/$platform.js
        cp "$work/export/_expo/static/js/$platform"/*.js "$bundle"
        # Texts of the sample, the hooks, the shared classes and the notifications.
        expect "No conversations" "$bundle"
        expect "need a <RoveProvider>" "$bundle"
        expect "openAsUser" "$bundle"
        expect "RoveNotifications" "$bundle"
        if grep -oE 'WebAssembly|rove\.wasm|import\.meta' "$bundle"; then fail "$bundle has code for browsers"; fi
    done
}

# An app without Expo has another preset for Babel, which must accept the package too.
babel() {
    in_app node -e '
        const options = { presets: ["module:@react-native/babel-preset"] };
        process.stdout.write(require("@babel/core").transformFileSync(process.argv[1], options).code);
    ' "$installed/dist/index.js" >"$work/without-expo.js"
}

hermes() {
    local bundle hermesc=$modules/hermes-compiler/hermesc/linux64-bin/hermesc
    if [ "$(uname -m)" != x86_64 ]; then
        skipped "Hermes: its compiler for Linux needs x86-64"
        return
    fi
    for bundle in "$work"/{android,ios,without-expo}; do
        "$hermesc" -emit-binary -O -w -out "$bundle.hbc" "$bundle.js"
        "$hermesc" -b -dump-bytecode "$bundle.hbc" >"$bundle.txt"
        expect "RoveNotifications" "$bundle.txt"
    done
}

taps() { quietly node --test "$source/test/notifications.test.mjs"; }

cpp() {
    local configure=(cmake -S "$tests/android" -DCMAKE_CXX_COMPILER=clang++ -DANDROID_ABI=x86_64
        -DREACT_ANDROID_DIR="$react_native/ReactAndroid")
    refused "has no library for x86_64" "${configure[@]}" -B "$work/refused" -DROVE_PACKAGE="$installed"
    quietly "${configure[@]}" -B "$work/cmake" -DROVE_PACKAGE="$complete"
    quietly cmake --build "$work/cmake"
    readelf --dynamic --dyn-syms --wide "$work/cmake/libappmodules.so" >"$work/symbols"
    expect "[librove_ffi.so]" "$work/symbols"
    expect "UND rove_call" "$work/symbols"
}

# React Native's own sources stand in for its library. They have errors without their dependencies,
# so only the errors in the package count. A planted one shows that the compiler has come that far.
kotlin() {
    local oldest home stubs main=$installed/android/src/main
    local react=$react_native/ReactAndroid/src/main/java/com/facebook/react
    # The app's own compiler builds the package, so this is the oldest one that Rove supports.
    oldest=$(sed -n 's/.*coreLibrariesVersion = "\(.*\)"/\1/p' client-lib/ffi/kotlin/android/build.gradle.kts)
    home=$(cache_dir)/kotlin-$oldest/libexec/kotlin
    [ -d "$home" ] || from_conda "kotlin-$oldest" --no-deps "kotlin=$oldest" || fail "conda-forge has no Kotlin $oldest"
    stubs=$(android_stubs) || fail "there are no stubs of Android's API: make tools"
    echo 'fun planted(promise: com.facebook.react.bridge.Promise) = promise.resolve(1, 2)' >"$work/Planted.kt"
    JAVA_OPTS="-Xmx1G -XX:TieredStopAtLevel=1" bash "$home/bin/kotlinc" -nowarn -no-jdk -d "$work/classes" \
        -classpath "$stubs:$home/lib/kotlinx-coroutines-core-jvm.jar:$(jna)" \
        "$main/kotlin" "$work/codegen/android/java" "$work/Planted.kt" "$react"/{,Base}ReactPackage.kt \
        "$react"/bridge/{Promise.kt,NativeModule.java,BaseJavaModule.java} \
        "$react"/bridge/{ReactContext.java,ReactApplicationContext.*,ReactContextBaseJavaModule.*} \
        "$react"/{module/model,turbomodule/core/interfaces/TurboModule.kt} >"$work/errors" 2>&1 || true
    grep -q 'Planted.kt:1:.*too many arguments' "$work/errors" || fail "$(head -n 20 "$work/errors")"
    if grep -A 2 'rove-react-native/.*: error' "$work/errors"; then fail "the Kotlin code does not compile"; fi
}

# The package builds the adapter with its own Gradle script and manifest.
gradle() {
    local line adapter=client-lib/ffi/kotlin/android main=$installed/android/src/main
    "$(python)" "$tests/manifest.py" "$main" "$adapter/src/main/AndroidManifest.xml" \
        "$source/android/src/main/AndroidManifest.xml"
    grep -E '^ +(api\(|implementation\(|minSdk|consumerProguardFiles)' "$adapter/build.gradle.kts" >"$work/lines"
    while read -r line; do expect "$line" "$installed/android/build.gradle.kts"; done <"$work/lines"
    cmp "$adapter/consumer-rules.pro" "$installed/android/consumer-rules.pro"
    java -jar "$(cache_dir)/ktlint/libexec/ktlint/ktlint-cli-all.jar" "$source/android/build.gradle.kts"
}

pods() {
    refused "has no library for iOS" ruby "$tests/podspecs.rb" "$react_native" "$installed"
    ruby "$tests/podspecs.rb" "$react_native" "$complete"
    quietly ruby -c "$app/ios/Podfile"
}

objective_c() {
    local header common=$react_native/ReactCommon empty=$work/empty-headers
    for header in Foundation/Foundation UIKit/UIKit UserNotifications/UserNotifications RoveReactNative-Swift \
        RCTRequired/RCTRequired RCTTypeSafety/RCT{ConvertHelpers,TypedModuleConstants} \
        React/RCT{BridgeModule,CxxConvert,ManagedPointer} ReactCommon/RCTTurboModule; do
        mkdir -p "$(dirname "$empty/$header")"
        touch "$empty/$header.h"
    done
    clang++ -fsyntax-only -std=c++20 -fobjc-arc -fblocks -fobjc-runtime=gnustep-2.0 -Wall -Wmethod-signatures -Werror \
        -include "$tests/ios/stand-ins.h" -I "$empty" -I "$installed/cpp" -I "$installed/dist/include" \
        -I "$work/codegen/headers" -isystem "$common" -isystem "$common/jsi" -isystem "$common/callinvoker" \
        -isystem "$common/react/nativemodule/core" "$installed"/ios/*.mm
}

# Checks the types of both pods against the stand-ins of the Swift SDK. Linux has no Objective-C
# runtime, so SharedDelegate.swift is only parsed.
swift() {
    local module ios=$installed/ios
    local swiftc=("$root/scripts/swift.sh" swiftc -swift-version 5 -module-cache-path cache -I . -warnings-as-errors)
    mkdir "$work/swift"
    cd "$work/swift"
    cp "$sdk"/swift/Sources/RoveFFI/* .
    for module in Security Network UIKit BackgroundTasks UserNotifications; do
        "${swiftc[@]}" -emit-module -module-name "$module" "$root/tests/sdk/swift/apple/$module.swift"
    done
    sed '/^@objcMembers$/d' "$ios/Notifications.swift" >Notifications.swift
    "${swiftc[@]}" -emit-module -wmo -module-name RoveReactNative -package-name rove "$ios"/adapter/{*,*/*}/*.swift \
        "$ios/Launch.swift" Notifications.swift "$tests/ios/SharedDelegate.swift"
    "${swiftc[@]}" -emit-module -wmo -module-name RoveExtension -package-name rove "$ios"/adapter/Rove/{,*/}*.swift
    "${swiftc[@]}" -typecheck -parse-as-library "$app/ios/RoveNotifications/NotificationService.swift"
    "${swiftc[@]}" -parse "$ios/SharedDelegate.swift" "$app/ios/Chat/AppDelegate.swift"
    # The lines that the plugin has added to the app.
    {
        echo "import Foundation"
        grep '^import.*RoveApp' "$app/ios/Chat/AppDelegate.swift"
        echo "@MainActor func calls(deviceToken: Data) { $(grep '^ *RoveApp\.' "$app/ios/Chat/AppDelegate.swift") }"
    } >Calls.swift
    "${swiftc[@]}" -typecheck Calls.swift
}

need clang:clang cmake:cmake readelf:binutils ruby:ruby
if [ $# -eq 0 ]; then scripts/sdk.sh debug kotlin swift; fi
sdk=$(cd "${1:-$(target_dir)/sdk-debug}" && pwd)
# Not with `step`, in which bash ignores `set -e`. A part may use the files of an earlier one.
for part in install_in_sample libraries prebuild autolinking codegen types metro babel hermes taps cpp kotlin gradle \
    pods objective_c swift; do
    started=$SECONDS
    "$part"
    cd "$root"
    echo "ok: $part, $((SECONDS - started)) s" >&2
done
