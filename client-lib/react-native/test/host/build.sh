#!/usr/bin/env bash
# `build.sh LIBRARY OUT` builds the program OUT/host: React Native's JSI on JavaScriptCore, with the
# C++ module and the folder LIBRARY's librove_ffi.so. It needs Linux, and the feature `c`.
set -euo pipefail
library=$(realpath "$1") out=$2
cd "$(dirname "$0")/../../../.."
. scripts/lib.sh

package=client-lib/react-native
common=$package/node_modules/react-native/ReactCommon
need g++:g++ pkg-config:pkg-config
pkg-config --exists javascriptcoregtk-4.1 || apt_install libjavascriptcoregtk-4.1-dev >/dev/null
npm_packages client-lib/web "$package"
read -ra engine <<<"$(pkg-config --cflags --libs javascriptcoregtk-4.1)"
flags=(-std=c++20 -O1 -DNDEBUG -I client-lib/c/include -I "$package/cpp")
for folder in "$common"{,/jsi,/jsc,/callinvoker,/react/nativemodule/core}; do flags+=(-isystem "$folder"); done

mkdir -p "$out"
objects=()
for source in "$common"/{jsi/jsi/jsi,jsc/JSCRuntime,react/nativemodule/core/ReactCommon/TurboModule}.cpp \
    "$common"/react/bridging/LongLivedObject.cpp "$package"/cpp/*.cpp "$package"/test/host/*.cpp; do
    if [[ $source == "$common"/* ]]; then
        warnings=(-w) inputs=("$package/package-lock.json")
    else
        warnings=(-Wall -Wextra -Werror)
        inputs=("$source" "$package"/{package-lock.json,cpp/*.h,test/host/*.h} client-lib/c/include/rove.h)
    fi
    # The name of an object has the checksum of its inputs, so an earlier one is reused.
    object=$out/$(basename "$source" .cpp)-$(cat "${inputs[@]}" | cksum | cut -d ' ' -f 1).o
    [ -e "$object" ] || { g++ "${flags[@]}" "${warnings[@]}" "${engine[@]}" -c "$source" -o "$object.new" &&
        mv "$object.new" "$object"; }
    objects+=("$object")
done
g++ "${objects[@]}" "${engine[@]}" -L "$library" -Wl,-rpath,"$library" -lrove_ffi -pthread -o "$out/host"
