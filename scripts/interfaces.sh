#!/usr/bin/env bash
# Checks that the debug build keeps all interfaces of the releases in tests/interfaces, and that the
# checks can fail. scripts/test.sh runs it after the build.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh

others() { step "SDKs, commands, settings, HTTP and metrics" scripts/api/check.sh; }
own_test() { step "test of the check of the Rust API" "$(python)" scripts/api/rust_test.py; }

status=0
if "$(python)" -c 'import sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null; then
    side_by_side others own_test || status=1
    step "Rust API" "$(python)" scripts/api/rust.py || status=1
else
    others || status=1
    skipped "Rust API: install Python 3.10 or newer"
fi
[ "$status" -eq 0 ]
