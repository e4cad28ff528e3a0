#!/usr/bin/env bash
# Checks that the debug build keeps the interfaces of all releases in tests/interfaces: the SDKs,
# commands, settings, `--json`, HTTP and metrics. It builds nothing. Run it after the debug build,
# `scripts/sdk.sh debug` and `scripts/web.sh`.
#
# `scripts/api/check.sh --record RELEASE` writes the snapshots of a new release instead.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh

if ! "$(python)" -c 'import ssl, sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null; then
    skipped "interfaces: install Python 3.10 or newer"
    [ $# -eq 0 ]
    exit
fi

target=$(target_dir)
interfaces=(commands settings json http metrics)
if compgen -G "$target/sdk-debug/rove-*.whl" >/dev/null; then
    interfaces+=(python kotlin swift)
else
    skipped "interfaces of Python, Kotlin and Swift: run scripts/sdk.sh debug"
fi
if [ -d client-lib/web/dist/types ]; then
    interfaces+=(typescript)
else
    skipped "interface of TypeScript: run scripts/web.sh"
fi
# A release is recorded whole or not at all.
[ "${1:-}" != --record ] || interfaces=()

exec "$(python)" -B scripts/api/check.py --bin "$target/debug" --sdk "$target/sdk-debug" "$@" \
    ${interfaces[@]+"${interfaces[@]}"}
