#!/usr/bin/env bash
# Loads the configuration snippets of the manual, and follows its tutorials.
#
#   scripts/suites/manual.sh [snippets [PAGE…] | tutorials]
#
# With ROVE_BIN, the directory of rove-server and rove, it builds neither them nor the npm package.
# The snippets need Python 3.11 and openssl, and the tutorials need Chromium, tmux and npm's
# registry.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh

part=${1:-all}
case $part in
    all | snippets | tutorials) ;;
    *) echo "usage: scripts/suites/manual.sh [snippets [PAGE…] | tutorials]" >&2 && exit 2 ;;
esac

if [ -n "${ROVE_BIN:-}" ]; then
    bin=$(cd "$ROVE_BIN" && pwd)
else
    [ "$part" = snippets ] || scripts/web.sh --demo
    build_programs
fi
export ROVE_BIN=$bin PYTHONPATH=tests/kit

status=0
if [ "$part" != tutorials ]; then
    step "wrong snippets are found" python3 -B tests/manual/snippets_test.py || status=1
    step "configuration snippets" python3 -B tests/manual/snippets.py "${@:2}" || status=1
fi
if [ "$part" != snippets ]; then
    scripts/react.sh
    cd client-lib/web
    step "tutorials" node test/run.mjs manual || status=1
fi
exit "$status"
