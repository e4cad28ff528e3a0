#!/usr/bin/env bash
# Builds the npm package in client-lib/web/dist, and the web chat that the server embeds.
#
# It needs Node.js 20 and the Rust target wasm32-unknown-unknown. With --if-possible, missing tools
# are not an error: the server is then built without the web chat.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh

if reason=$(web_tools_missing); then
    [ "${1:-}" = --if-possible ] || { printf 'The web chat cannot be built: %s\n' "$reason" >&2 && exit 1; }
    skipped "web chat: $reason"
    exit 0
fi

# The server is compiled again if these files are touched, so equal ones stay as they are.
embed() {
    diff -rq -x .gitignore apps/web/dist server/page >/dev/null && return
    find server/page -mindepth 1 ! -name .gitignore -delete
    cp -R apps/web/dist/. server/page
}

# The link-time optimisation of a module uses one core, so both build at once. RUSTFLAGS would
# replace the flags of encryption.toml.
modules() {
    local build=(cargo build --locked --quiet --package rove-wasm --target wasm32-unknown-unknown) small status=0
    "${build[@]}" --profile web &
    small=$!
    env -u RUSTFLAGS "${build[@]}" --profile web-encryption --features encryption \
        --config client-lib/web/wasm/encryption.toml || status=$?
    wait "$small" && return "$status"
}

step "TypeScript fits the wasm" cargo run --locked --quiet --package rove-sdk -- --check
step "client core as wasm, without and with encryption" modules
web_packages
step "npm package" web_npm run build
step "web chat" chat_npm run build
embed
