#!/usr/bin/env bash
# Measures what React Native's JSI adds to a call of the C API, with the library as apps get it.
# The server only serves the login, so it is that of the debug build.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh

package=client-lib/react-native
build_programs
CARGO_TARGET_DIR=$(target_dir)
export CARGO_TARGET_DIR ROVE_HOST=$CARGO_TARGET_DIR/jsi-bench/host
small_library
step "library" cargo build --locked --quiet --package rove-ffi --profile small --features c,previews
step "JSI and the C++ module" "$package/test/host/build.sh" "$CARGO_TARGET_DIR/small" "$CARGO_TARGET_DIR/jsi-bench"
step "package for React Native" npm --prefix "$package" --silent run build
cd "$package"
../web/node_modules/.bin/esbuild ../../benches/jsi/calls.ts --bundle --platform=node --format=esm --log-level=error \
    --outfile=.cache/bench.mjs
node .cache/bench.mjs
