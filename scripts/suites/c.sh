#!/usr/bin/env bash
# Tests the C API: its unit tests, and two C programs that chat with a real server. LeakSanitizer
# fails a program that loses memory, also in the library.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh
. scripts/dev-server.sh

sources=$PWD/client-lib/c
library=$(target_dir)/debug

# The same build as that of `scripts/sdk.sh debug`.
step "library" cargo build --locked --quiet --workspace --lib --features rove-ffi/c
step "unit tests" cargo test --locked --quiet --package rove-features --package rove-c --lib
# shellcheck disable=SC2119
start_server
cd "$scratch"

for source in tests/chat.c examples/hello.c; do
    cc -std=c11 -D_POSIX_C_SOURCE=200809L -Wall -Wextra -Wpedantic -Wno-format-truncation -Werror -g \
        -fsanitize=address,undefined -fno-sanitize-recover=all -pthread -I "$sources/include" "$sources/$source" \
        -L "$library" -Wl,-rpath,"$library" -lrove_c -o "$(basename "$source" .c)"
done
export ASAN_OPTIONS=detect_leaks=1
step "C program" timeout 300 ./chat "$address"
step "example in C" timeout 300 ./hello "$address" carla bob
