#!/usr/bin/env bash
# Demo: builds the server, the web chat and the terminal chat, starts a server in a temporary
# directory, and creates two accounts.
#
# On a terminal, you chat yourself. Otherwise the conversation is scripted and checked, and the exit
# code is 0 if all checks passed. Arguments are passed to `rove demo`.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh

say() { printf '%sdemo:%s %s\n' "$bold" "$plain" "$*" >&2; }

say "step 1 of 3: building RocksDB and the web chat (the first time, 2 minutes on two cores)"
prepare_server --demo
say "step 2 of 3: building the server and the terminal chat (the first time, 5 minutes)"
build_programs
say "step 3 of 3: starting the server"
# The interactive chat needs a terminal for input and output, and a user.
if [ ! -t 0 ] || [ ! -t 1 ] || [ -n "${CI:-}" ]; then
    set -- --script "$@"
fi
# Without `exec`: an interrupt also reaches the demo, which stops its server and deletes its data.
"$bin/rove" demo --server-binary "$bin/rove-server" "$@"
