#!/usr/bin/env bash
# Demo of a cluster: builds the programs, starts three nodes on loopback in a temporary directory,
# and checks that all of this works:
#   1. Two accounts on different nodes talk, while a node that leads partitions is killed.
#   2. A node is drained, and a node reloads its configuration.
#   3. All nodes are restarted, one after the other.
#   4. A node loses its disk and is replaced.
#   5. A fourth node is added and removed.
# The exit code is 0 if all checks passed. On a terminal, the cluster then runs until Ctrl-C.
#
# This script runs the commands of the pages in docs/operating/.
# tests/e2e/operating/operations_page.rs compares the two.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh

# ROVE_BIN: a directory with existing programs, which are used instead of building them.
if [ -n "${ROVE_BIN:-}" ]; then bin=$ROVE_BIN; else build_programs; fi
export PATH="$bin:$PATH"

cluster_addresses
dir="$(mktemp -d "${TMPDIR:-/tmp}/rove-cluster.XXXXXX")"
cd "$dir"

pid() { cat "node-$1/pid"; }
config() { echo "node-$1/rove.toml"; }

start() {
    rove-server serve --config "$(config "$1")" --ready-file "node-$1/ready" >/dev/null 2>>"node-$1/log" &
    echo $! >"node-$1/pid"
    # The script stops the process by its id. Without `disown`, bash would print a message when it
    # ends.
    disown
}

readiness() {
    if command -v curl >/dev/null; then
        curl --silent --insecure --max-time 2 "https://$host:${ports}0$1/readyz"
    else
        rove-server health --config "$(config "$1")"
    fi
}

# Waits until node $1 is ready, for at most 30 s.
ready() {
    for _ in $(seq 300); do
        # The process must run, and /readyz must report that it accepts clients.
        kill -0 "$(pid "$1")" 2>/dev/null || { echo "node $1 has stopped:" >&2; tail -n 5 "node-$1/log" >&2; return 1; }
        if [ "$(readiness "$1" 2>/dev/null)" = ready ]; then return 0; fi
        sleep 0.1
    done
    echo "node $1 is not ready after 30 s:" >&2
    tail -n 5 "node-$1/log" >&2
    return 1
}

# Waits until process $1 has ended, for at most 30 s.
gone() {
    for _ in $(seq 300); do
        kill -0 "$1" 2>/dev/null || return 0
        sleep 0.1
    done
    return 1
}

stop() {
    local id
    id="$(pid "$1" 2>/dev/null)" || return 0
    kill -TERM "$id" 2>/dev/null || return 0
    # The time limit of the server for a graceful stop is shorter than this.
    gone "$id" || kill -KILL "$id" 2>/dev/null || true
}

cleanup() {
    local status=$?
    trap - EXIT INT TERM
    for node in 1 2 3 4; do stop "$node"; done
    if [ "$status" -eq 0 ]; then rm -rf "$dir"; else echo "logs are kept in $dir" >&2; fi
    exit "$status"
}
trap cleanup EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

# Waits until node 1 has noticed that node $1 waits for admission, for at most 30 s. $2 is the
# command that admits it.
noticed() {
    for _ in $(seq 300); do
        rove-server cluster status --config "$(config 1)" >answer
        if grep -q "rove-server cluster $2 $1" answer; then return 0; fi
        sleep 0.1
    done
    echo "node 1 has not noticed node $1 after 30 s:" >&2
    cat answer >&2
    return 1
}

# Makes node $2 the leader of partition $1, unless it leads already. Retries for at most 10 s.
lead() {
    for _ in $(seq 50); do
        rove-server cluster transfer-leader "$1" "$2" --config "$(config 2)" 2>refused && return 0
        if grep -q 'leads already' refused; then return 0; fi
        sleep 0.2
    done
    cat refused >&2
    return 1
}

# Checks that node 1 reports no warnings.
calm() {
    sleep 1.5 # nodes query the status of the others once a second
    rove-server cluster status --config "$(config 1)"
    rove-server cluster status --config "$(config 1)" --check >/dev/null
    rove-server cluster status --config "$(config 1)" --json >status.json
    grep -q '"warnings":\[\]' status.json || { echo "FAILED  the cluster has warnings" >&2; return 1; }
}

make_node() {
    local node=$1 peers=(1 2 3)
    [ "$node" -le 3 ] || peers+=("$node")
    mkdir -p "node-$node"
    # All nodes have the same certificate for clients.
    [ "$node" -eq 1 ] || cp node-1/cert.pem node-1/key.pem "node-$node/"
    rove-server init --dir "node-$node" --host "$host" --listen "$host:${ports}0$node" >/dev/null 2>&1
    rove-server pki node --ca ca --node "$node" --out "node-$node" 2>/dev/null
    sed -i.bak "s/^node_id = 1/node_id = $node/" "$(config "$node")"
    {
        printf '\n[accounts]\nsign_up = "open"\nrate_limits = false\nconsent = "open"\n'
        printf '\n[cluster]\nname = "demo"\nlisten = "%s"\n' "$host:${ports}1$node"
        printf 'ca = "ca.pem"\ncertificate = "node-%s.pem"\nkey = "node-%s.key"\n' "$node" "$node"
        for peer in "${peers[@]}"; do
            printf '\n[[cluster.peers]]\nnode = %s\naddress = "%s"\n' "$peer" "$host:${ports}1$peer"
        done
    } >>"$(config "$node")"
}

rove-server pki ca --cluster demo --out ca 2>/dev/null
for node in 1 2 3; do make_node "$node"; done
rove-server cluster init --config "$(config 1)" >/dev/null
echo "Three nodes in $dir, on $host."
for node in 1 2 3; do start "$node"; done
for node in 1 2 3; do ready "$node"; done
calm

pin="$(sed -n 's/.*pin=//p' node-1/ready)"
first="rove://$host:${ports}01,$host:${ports}02,$host:${ports}03?pin=$pin"
second="rove://$host:${ports}02,$host:${ports}03,$host:${ports}01?pin=$pin"

# The script kills alice's node. First it makes this node the leader of the directory and of two
# partitions. The cluster balances leaders at the same time, so fault.sh looks up which partitions
# the node leads.
victim=1
for partition in 0 1 2; do lead "$partition" "$victim"; done

cat >fault.sh <<EOF
set -e
cd "$dir"
rove-server cluster status --config $(config 2) --json >before.json
led=\$(tr '{' '\\n' <before.json | sed -n 's/^"partition":\([0-9]*\),"leader":$victim,.*/\1/p' | paste -s -d ' ' -)
[ -n "\$led" ] || { echo "node $victim leads no partition, so killing it would not be a test" >&2; exit 1; }
kill -KILL $(pid $victim)
echo "      ~~~~~  node $victim, leader of \$led, is killed  ~~~~~"
sleep 3
rove-server cluster status --config $(config 2)
rove-server serve --config $(config $victim) --ready-file node-$victim/ready >/dev/null 2>>node-$victim/log &
echo \$! >node-$victim/pid
echo "      ~~~~~  node $victim is started again  ~~~~~"
sleep 3
EOF
echo
rove demo --at "$first" --at "$second" --meanwhile "sh $dir/fault.sh"

echo
ready "$victim"
echo "Node 3 is drained, and then serves again:"
rove-server cluster drain --config "$(config 3)"
rove-server cluster drain --undo --config "$(config 3)"
echo
echo "Node 2 reloads its configuration and its certificates:"
rove-server reload --config "$(config 2)"
echo
echo "The nodes are restarted one after the other, as in an upgrade:"
for node in 1 2 3; do
    stop "$node"
    start "$node"
    ready "$node"
    echo "  node $node is ready again"
done
echo
echo "Node 3 loses its disk and is replaced:"
kill -KILL "$(pid 3)"
gone "$(pid 3)"
rm -rf node-3/data
start 3
noticed 3 replace
rove-server cluster replace 3 --config "$(config 1)"
ready 3
calm
echo
echo "A fourth node is added, drained and removed:"
make_node 4
start 4
noticed 4 add
rove-server cluster add 4 --config "$(config 1)"
ready 4
rove-server cluster drain --config "$(config 4)"
rove-server cluster remove 4 --config "$(config 1)"
gone "$(pid 4)"
grep -q 'node 4 was removed from the cluster' node-4/log || { echo "FAILED  node 4 did not log that it was removed" >&2; exit 1; }
rm node-4/pid
for node in 1 2 3; do ready "$node"; done
echo
echo "ok      all checks passed"

if [ -t 0 ] && [ -t 1 ] && [ -z "${CI:-}" ]; then
    cat <<EOF

The cluster runs until Ctrl-C. Try this in another terminal:
  export PATH="$bin:\$PATH"
  rove sign-up carla --server '$first'
  rove-server cluster status --config $dir/$(config 1)
  kill -KILL \$(cat $dir/node-2/pid)
EOF
    while true; do sleep 60; done
fi
