# Functions for scripts that run Python against a temporary server. Source scripts/lib.sh first.
# shellcheck shell=bash

. tests/kit/server.sh

# `pinned_python FOLDER` installs FOLDER/requirements.txt into the cache. Sets $venv to the
# directory with its programs.
pinned_python() {
    local list=$1/requirements.txt home
    if ! python3 -c 'import ensurepip, sys; sys.exit(sys.version_info < (3, 11))' 2>/dev/null; then
        echo "This needs Python 3.11 or newer with venv. On Debian or Ubuntu, install python3-venv." >&2
        return 1
    fi
    home=$(cache_dir)/python-${1##*/}-$(python3 -c 'import sys; print(sys.implementation.cache_tag)')
    venv=$home/bin
    # The copy of the list marks a complete installation.
    ! cmp -s "$list" "$home/requirements.txt" || return 0
    python3 -m venv --clear "$home"
    step "Python packages" "$venv/python3" -m pip install --quiet --disable-pip-version-check --requirement "$list"
    cp "$list" "$home/requirements.txt"
}

# `start_server [FLAG…]` runs `rove-server dev` on a free port of loopback, until the script ends.
# It builds the server, unless ROVE_BIN names its directory. Sets $url, $address for clients, and
# $scratch to a temporary directory. Afterwards `rove-server admin` reaches this server. The array
# $server_settings may have variables for the server.
# shellcheck disable=SC2154
start_server() {
    local bin=${ROVE_BIN:-} https
    if [ -z "$bin" ]; then
        prepare_server --demo
        build_programs
    fi
    PATH=$(cd "$bin" && pwd):$PATH
    # The user's settings could name another server, or a proxy.
    unset "${!ROVE_@}" http_proxy https_proxy all_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY
    scratch=$(mktemp -d "${TMPDIR:-/tmp}/rove-dev.XXXXXX")
    export ROVE_DATA_DIR=$scratch/data
    spawn_server "$scratch/ready" "$scratch/log" env ${server_settings[@]+"${server_settings[@]}"} \
        rove-server dev --data-dir "$ROVE_DATA_DIR" --listen 127.0.0.1:0 "$@"
    server=$spawned
    trap stop_server EXIT
    await_server "$scratch/ready" || return
    # shellcheck disable=SC2034
    url=http://$https
}

stop_server() {
    local status=$?
    [ "$status" -eq 0 ] || printf '\nThe end of the log of the server:\n%s\n' "$(tail -n 20 "$scratch/log")" >&2
    # A cluster has several ids.
    # shellcheck disable=SC2086
    if [ -n "$server" ]; then kill $server 2>/dev/null; wait $server; fi || true
    rm -rf "$scratch"
}

# `start_cluster N` runs up to four nodes with the settings of `init`, but with open signup and
# without rate limits, until the script ends. ROVE_BIN names the directory of rove-server. Sets
# $address and $scratch.
start_cluster() {
    local node options host ports
    PATH=$(cd "$ROVE_BIN" && pwd):$PATH
    unset "${!ROVE_@}"
    scratch=$(mktemp -d "${TMPDIR:-/tmp}/rove-dev.XXXXXX") server="" address=""
    trap stop_server EXIT
    cluster_addresses
    for node in $(seq "$1"); do
        options=(--dir "$scratch/$node" --host "$host" --listen "$host:${ports}0$node" --cluster-listen "$host:${ports}1$node")
        if [ "$node" -eq 1 ]; then
            rove-server init "${options[@]}"
        else
            rove-server cluster invite --config "$scratch/1/rove.toml" | rove-server join "${options[@]}"
        fi >>"$scratch/log" 2>&1
        spawn_server "$scratch/ready" "$scratch/log" \
            env ROVE_ACCOUNTS_SIGN_UP=open ROVE_ACCOUNTS_RATE_LIMITS=false \
            ${server_settings[@]+"${server_settings[@]}"} \
            rove-server serve --config "$scratch/$node/rove.toml"
        server+=" $spawned" address+=",$host:${ports}0$node"
        rove-server cluster wait --nodes "$node" --timeout 2m --config "$scratch/1/rove.toml" >>"$scratch/log" 2>&1
    done
    # shellcheck disable=SC2034
    address="rove://${address#,}?$(grep -o 'pin=[^ ]*' "$scratch/ready")"
}
