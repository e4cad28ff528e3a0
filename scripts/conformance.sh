#!/usr/bin/env bash
# Installs rove-check with pip, and examines Rove's server and clients with it.
#
#   scripts/conformance.sh [PART…]    without a part, all but the last run
#
#   node          one node: all checks on QUIC, and those that depend on the carrier on the others
#   carriers      a development server: all checks on WebTransport and on a WebSocket
#   cluster       three nodes
#   thin          a fourth node, which votes nowhere and has no history
#   reference     the client spec/client.py
#   terminal      the client `rove`
#   typescript    the TypeScript SDK in Node
#   faults        each check fails with its planted fault
#   program       the tests of rove-check itself
#   documents     writes spec/schema.json and spec/conformance.md
#
# With ROVE_BIN, the directory of rove-server and rove, it builds nothing. JUnit files go to
# target/conformance.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh
. scripts/dev-server.sh

all=(node carriers cluster thin reference terminal typescript faults program)
[ $# -gt 0 ] || set -- "${all[@]}"
for part; do
    [[ " ${all[*]} documents " == *" $part "* ]] || { sed -n '/^#   /s/^# //p' "$0" >&2 && exit 2; }
done

export PYTHONDONTWRITEBYTECODE=1
if [ "$*" = documents ]; then
    # `make fix` also runs on a machine without Python.
    python3 -c 'import ensurepip, tomllib' 2>/dev/null || { skipped "the generated files of spec/: install Python 3.11" && exit; }
    pinned_python tests/conformance
    "$venv/python3" scripts/checks/schema.py
    exec "$venv/python3" scripts/checks/conformance_list.py
fi
pinned_python tests/conformance
# A copy outside the checkout shows that the package has all that it needs.
"$venv/pip" install --quiet --disable-pip-version-check --no-deps --no-build-isolation --force-reinstall ./tests/conformance
if [ -z "${ROVE_BIN:-}" ]; then
    optimise
    # This also builds the npm package.
    prepare_server --debug
    build_programs
    export ROVE_BIN=$bin
fi
results=$(target_dir)/conformance

# `examine NAME ARGUMENT…` runs rove-check, and hides the lines of the checks that pass. On a
# loaded machine, a debug build may answer late.
examine() {
    "$venv/rove-check" "$2" --timeout 30 --junit "$results/$1.xml" "${@:3}" | sed -u '/^ok /d'
}
# Prints the skipped checks of a run, without their carriers.
skipped_in() { grep -B1 '<skipped' "$results/$1.xml" | sed -n 's/.*<testcase \(.*\) (.*/\1/p' | sort -u; }

# With signals and the settings of `init`, Rove's server has every optional function.
server_settings=(ROVE_POLICY_SIGNALS=true)
serve() { start_server --log-level warn "$@"; }
# Creates two backends in the cluster, and prints the file with their API keys.
backend_keys() {
    local name
    for name in check-a check-b; do
        rove-server admin bot key create "$name" --scopes all --config "$scratch/1/rove.toml" 2>>"$scratch/log"
    done >"$scratch/keys"
    echo "$scratch/keys"
}

adapters=$PWD/tests/conformance/adapters
reference=(-- "$venv/python3" "$PWD/spec/client.py")
terminal=(-- "$venv/python3" "$adapters/terminal.py")
# Each start compiles a large wasm module, so twelve at a time would starve a small machine.
typescript=(--jobs 6 -- node "$adapters/node.mjs")

part_node() { start_cluster 1; examine node server "$address" --strict --backend-keys "$(backend_keys)"; }
part_carriers() { serve; examine carriers server "$address" --carrier webtransport --carrier websocket; }
part_cluster() { start_cluster 3; examine cluster server "$address" --strict --backend-keys "$(backend_keys)"; }
part_thin() {
    server_settings+=(ROVE_PARTITIONS=1)
    start_cluster 4
    rove-server cluster spread --config "$scratch/4/rove.toml" >>"$scratch/log" 2>&1
    rove-server cluster status --config "$scratch/4/rove.toml" | grep -q ' 4: [^:]* thin'
    examine thin server "rove://${address##*,}" --strict --backend-keys "$(backend_keys)"
}
part_reference() { serve --consent; examine reference client --server "$address" "${reference[@]}"; }
part_terminal() { serve --consent; examine terminal client --server "$address" "${terminal[@]}"; }
part_typescript() { serve --consent; examine typescript client --server "$address" "${typescript[@]}"; }
part_faults() {
    start_cluster 1
    examine server-faults server "$address" --prove --strict --backend-keys "$(backend_keys)"
    # Each client lacks some functions. Together they have those of all checks.
    examine terminal-faults client --server "$address" --prove "${terminal[@]}"
    examine typescript-faults client --server "$address" --prove "${typescript[@]}"
    ! comm -12 <(skipped_in terminal-faults) <(skipped_in typescript-faults) | sed 's/^/no client runs: /' | grep .
}
part_program() {
    serve
    cd tests/conformance/tests
    CHECKED_SERVER=$address "$venv/python3" -m unittest discover --pattern '*_test.py'
}

# Each part has a shell of its own, which stops its server. A function in a condition would ignore
# `set -e`.
failed=()
set +e
for part; do
    started=$SECONDS
    printf '%s==>%s conformance: %s\n' "$bold" "$plain" "$part" >&2
    (set -e; "part_$part")
    # shellcheck disable=SC2181
    [ $? -eq 0 ] || failed+=("$part")
    printf '%s took %d s\n' "$part" $((SECONDS - started)) >&2
done
collect_skips
conclude "conformance" "$*" ${failed[@]+"${failed[@]}"}
