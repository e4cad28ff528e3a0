#!/usr/bin/env bash
# Demo: builds the server and the terminal chat, starts a server in a temporary directory, and
# creates two accounts.
#
# On a terminal, you chat yourself, and the web chat builds meanwhile. Otherwise the conversation is
# scripted and checked, and the exit code is 0 if all checks passed. Arguments are passed to
# `rove demo`.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh

say() { printf '%sdemo:%s %s\n' "$bold" "$plain" "$*" >&2; }

say "building the server and the terminal chat"
build_programs
say "starting the server"
# The interactive chat needs a terminal for input and output, and a user.
if [ ! -t 0 ] || [ ! -t 1 ] || [ -n "${CI:-}" ]; then
    set -- --script "$@"
    [ -e server/page/index.html ] || say "the scripted chat needs no web chat; on a terminal, \`make run\` builds it too"
else
    # shellcheck disable=SC2016 # The demo sets the variable.
    set -- --build-web 'nice scripts/web.sh --demo && cp -R apps/web/dist/. "$ROVE_WEB_DIR"' "$@"
fi
# Without `exec`: an interrupt also reaches the demo, which stops its server and deletes its data.
"$bin/rove" demo --server-binary "$bin/rove-server" "$@"
