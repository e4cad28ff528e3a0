# Starts a `rove-server` for a script. The script stops it.
# shellcheck shell=bash

# `spawn_server READY LOG COMMAND…` runs a server in the background, with this ready file. Adds its
# output to LOG. Sets $spawned to its id.
spawn_server() {
    "${@:3}" --ready-file "$1" </dev/null >>"$2" 2>&1 &
    spawned=$!
}

# `await_server READY` waits until the last spawned server listens. Fails if it ends first, or after
# a minute. Sets $https to its host and port, and $address for clients.
await_server() {
    local line end=$((SECONDS + 60))
    until [ -e "$1" ]; do
        kill -0 "$spawned" 2>/dev/null && [ "$SECONDS" -lt "$end" ] || return 1
        sleep 0.05
    done
    line=$(<"$1")
    https=${line#* https=}
    https=${https%% *}
    # shellcheck disable=SC2034
    address="rove://$https?${line##* }"
}
