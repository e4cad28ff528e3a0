# Functions for scripts that run Python against a temporary server. Source scripts/lib.sh first.
# shellcheck shell=bash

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
# It builds the server, unless ROVE_BIN names its directory. Sets $url, and $scratch to a temporary
# directory. Afterwards `rove-server admin` reaches this server.
start_server() {
    local bin=${ROVE_BIN:-} line
    if [ -z "$bin" ]; then
        prepare_server --demo
        build_programs
    fi
    PATH=$(cd "$bin" && pwd):$PATH
    # The user's settings could name another server, or a proxy.
    unset "${!ROVE_@}" http_proxy https_proxy all_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY
    scratch=$(mktemp -d "${TMPDIR:-/tmp}/rove-dev.XXXXXX")
    export ROVE_DATA_DIR=$scratch/data
    rove-server dev --data-dir "$ROVE_DATA_DIR" --listen 127.0.0.1:0 --ready-file "$scratch/ready" "$@" \
        </dev/null >"$scratch/log" 2>&1 &
    server=$!
    trap stop_server EXIT
    until [ -e "$scratch/ready" ]; do
        kill -0 "$server" 2>/dev/null || return 1
        sleep 0.05
    done
    line=$(<"$scratch/ready") && line=${line#* https=}
    # shellcheck disable=SC2034
    url=http://${line%% *}
}

stop_server() {
    local status=$?
    [ "$status" -eq 0 ] || printf '\nThe end of the log of the server:\n%s\n' "$(tail -n 20 "$scratch/log")" >&2
    kill "$server" 2>/dev/null || true
    wait "$server" || true
    rm -rf "$scratch"
}
