#!/usr/bin/env bash
# Checks that the debug build keeps all interfaces of the releases in tests/interfaces, and that the
# checks can fail. scripts/test.sh runs it after the build.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh

status=0
step "SDKs, commands, settings, HTTP and metrics" scripts/api/check.sh || status=1
if "$(python)" -c 'import sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null; then
    step "Rust API" "$(python)" scripts/api/rust.py || status=1
    step "test of the check of the Rust API" "$(python)" scripts/api/rust_test.py || status=1
else
    skipped "Rust API: install Python 3.10 or newer"
fi
exit "$status"
