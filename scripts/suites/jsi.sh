#!/usr/bin/env bash
# Tests the package for React Native in React Native's own JSI, with the native library and real
# servers. It needs Linux, and the programs of the debug build.
#
#   scripts/suites/jsi.sh [WORD…]    WORD selects the files of client-lib/react-native/test/jsi
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh

package=client-lib/react-native
CARGO_TARGET_DIR=$(target_dir)
export CARGO_TARGET_DIR ROVE_HOST=$CARGO_TARGET_DIR/jsi/host

# The same build as that of `scripts/sdk.sh debug`.
step "library" cargo build --locked --quiet --workspace --lib --features rove-ffi/c
step "JSI and the C++ module" "$package/test/host/build.sh" "$CARGO_TARGET_DIR/debug" "$CARGO_TARGET_DIR/jsi"
step "package for React Native" npm --prefix "$package" --silent run build
step "tests in JSI" npm --prefix "$package" --silent test -- "$@"
