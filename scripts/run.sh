#!/usr/bin/env bash
# Demo: builds the server, the web chat and the terminal chat, starts a server in a temporary
# directory, and creates two accounts.
#
# On a terminal, you chat yourself. Otherwise the conversation is scripted and checked, and the exit
# code is 0 if all checks passed. Arguments are passed to `rove demo`.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh

scripts/web.sh --if-possible
build_programs
# The interactive chat needs a terminal for input and output, and a user.
if [ ! -t 0 ] || [ ! -t 1 ] || [ -n "${CI:-}" ]; then
    set -- --script "$@"
fi
# Without `exec`: an interrupt also reaches the demo, which stops its server and deletes its data.
"$bin/rove" demo --server-binary "$bin/rove-server" "$@"
