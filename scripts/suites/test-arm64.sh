#!/usr/bin/env bash
# Runs the tests of the client library on ARM64, the processor of phones, under qemu. The arguments
# go to the test programs.
#
# It installs Debian's qemu-user, gcc-aarch64-linux-gnu and libc6-dev-arm64-cross. qemu shows errors
# that depend on the instruction set, but not those of ARM's weaker ordering of memory.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh

target=aarch64-unknown-linux-gnu
need qemu-aarch64:qemu-user aarch64-linux-gnu-gcc:gcc-aarch64-linux-gnu
[ -e /usr/aarch64-linux-gnu/include/stdio.h ] || apt_install libc6-dev-arm64-cross
has_target "$target" || rustup target add "$target"

export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=aarch64-linux-gnu-gcc
export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_RUNNER="qemu-aarch64 -L /usr/aarch64-linux-gnu"
export PROPTEST_RNG_SEED=${PROPTEST_RNG_SEED:-1}
step "the client on ARM64" cargo test --locked --no-fail-fast --tests --target "$target" \
    --target-dir "$(target_dir)/cross" --package=rove-{text,client-core,client} -- "$@"
