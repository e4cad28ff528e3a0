#!/usr/bin/env bash
# Tests the packages as an operator uses them, on three machines with a bare Debian and real
# systemd. It needs root. The machines and all servers are in private network namespaces.
#
# The arguments go to packaging/package.sh, which runs twice: the second package is the upgrade.
#
# DEBIAN_RELEASE, DEBIAN_MIRROR   for debootstrap (default: the release of this machine)
set -euo pipefail

fail() { printf 'FAILED  %s\n' "$*" >&2 && exit 1; }
[ "$(id -u)" -eq 0 ] || fail "this test needs root"

self=$(realpath "$0") caller=$PWD
cd "$(dirname "$self")/../.."
. scripts/lib.sh
. packaging/test/machines.sh
repository=$PWD

if [ "${1:-}" != --inside ]; then
    need debootstrap:debootstrap systemd-nspawn:systemd-container ip:iproute2 pgrep:procps pebble:pebble \
        chromium:chromium buildah:buildah openssl:openssl jq:jq curl:curl python3:python3
    debian=$(bare_debian)
    work=$(mktemp -d "${TMPDIR:-/tmp}/rove-package.XXXXXX")
    trap 'rm -rf "$work"' EXIT
    mkdir -m 755 "$work/packages"
    (cd "$caller" && "$repository/packaging/package.sh" "$@" --out "$work/packages/1" --revision 1)
    (cd "$caller" && "$repository/packaging/package.sh" "$@" --out "$work/packages/2" --revision 2 --fast) >/dev/null
    unshare --net --mount env -i PATH="$PATH:/usr/sbin" HOME="$work" "$self" --inside "$work" "$debian"
    exit
fi

work=$2 debian=$3
cd "$work"
export ROVE_PASSWORD="correct horse battery"
NODES=(1 2 3)
# Seconds. Nodes renew a certificate after two thirds of its life.
CERTIFICATE_LIFE=150

finish() {
    local status=$? n
    if [ "$status" -ne 0 ]; then
        for n in "${!spawned[@]}"; do
            printf '\n--- the log of machine %s\n' "$n"
            tail -n 10 "chat$n.log"
            on "$n" journalctl --no-pager --unit rove --lines 30 2>/dev/null || true
        done >&2
    fi
    halt_all
    # shellcheck disable=SC2046
    kill $(jobs -p) 2>/dev/null || true
    wait
}
trap finish EXIT
set -E
trap 'echo "line $LINENO failed: $BASH_COMMAND" >&2' ERR

title() { printf '\n==> %s\n' "$*"; }

# `await WHAT COMMAND…` repeats a command until it succeeds.
await() {
    local what=$1 deadline=$((SECONDS + 2 * CERTIFICATE_LIFE))
    shift
    until "$@" >awaited 2>&1; do
        [ "$SECONDS" -lt "$deadline" ] || fail "$what did not happen: $(cat awaited)"
        sleep 0.5
    done
}

# `has TEXT COMMAND…` succeeds if the command prints the text.
has() {
    local output
    output=$("${@:2}" 2>&1) || true
    [[ $output == *"$1"* ]] || { printf '%s does not print "%s", but:\n%s\n' "${*:2}" "$1" "$output" >&2 && return 1; }
}

property() { on "$1" systemctl show --value --property "$2" rove; }
as() { "$archive/bin/rove" --profile "$work/$1" "${@:2}"; }

# `two_people_chat NAME ADDRESS COMMAND…`, where COMMAND prints an invitation.
two_people_chat() {
    has "needs an invitation" as "$1-bob" sign-up bob --server "$2"
    as "$1-bob" sign-up bob --server "$2" --invitation "$("${@:3}")"
    as "$1-carla" sign-up carla --server "$2" --invitation "$("${@:3}")"
    as "$1-carla" send bob "Hello Bob"
    await "the request" as "$1-bob" accept carla
    as "$1-bob" send carla "Hello Carla"
    await "Carla's message" has "Hello Bob" as "$1-bob" history carla
    await "Bob's answer" has "Hello Carla" as "$1-carla" history bob
}

test_archive() {
    title "the archive, outside the checkout"
    (cd packages/1 && sha256sum --check --quiet SHA256SUMS)
    mkdir unpacked
    tar -xf packages/1/rove-*-linux-"$(dpkg --print-architecture)".tar.gz -C unpacked --strip-components 1
    archive=$work/unpacked
    local address server
    address=$(unpacked/bin/rove-server init --dir alone --host localhost)
    unpacked/bin/rove-server serve --config alone/rove.toml >alone.log 2>&1 &
    server=$!
    await "the start" unpacked/bin/rove-server health --config alone/rove.toml
    two_people_chat archive "$address" unpacked/bin/rove-server admin invite --config alone/rove.toml
    kill "$server" && wait "$server"
}

# buildah reads the image, and systemd-nspawn runs it with the user and command of its settings.
test_image() {
    title "the image"
    local buildah=(buildah --root "$work/images" --runroot "$work/images-run" --storage-driver vfs)
    local container root settings words=() check=() variables=() user
    container=$("${buildah[@]}" from --quiet "docker-archive:$(echo packages/1/*-image.tar)")
    root=$("${buildah[@]}" mount "$container")
    settings=$("${buildah[@]}" inspect "$container" | jq .Docker.config)
    mapfile -t words < <(jq -r '.Entrypoint + .Cmd | .[]' <<<"$settings")
    mapfile -t check < <(jq -r '.Healthcheck.Test[1:][]' <<<"$settings")
    mapfile -t variables < <(jq -r '.Env[]' <<<"$settings")
    user=$(jq -r .User <<<"$settings")
    plug_in 9
    # nspawn can change the user only with getent, which the image lacks.
    install -m 755 "$(type -P setpriv)" "$root/setpriv"
    ldd "$root/setpriv" | grep -o '/[^ ]*libcap[^ ]*' | xargs -I {} cp {} "$root{}"
    local as_user=(/setpriv --reuid "${user%:*}" --regid "${user#*:}" --clear-groups)
    spawn 9 --directory "$root" --kill-signal TERM --chdir "$(jq -r .WorkingDir <<<"$settings")" \
        "${variables[@]/#/--setenv=}" --setenv ROVE_ADVERTISE=chat9.test:7683 "${as_user[@]}" "${words[@]}"
    in_container() {
        env -i "${variables[@]}" "$(type -P nsenter)" --target "$(pgrep -n -P "${spawned[9]}")" --mount --root \
            --setuid "${user%:*}" --setgid "${user#*:}" "$@"
    }
    await "a healthy container" in_container "${check[@]}"
    two_people_chat image "$(grep -om 1 'rove://.*' chat9.log)" in_container "${check[0]}" admin invite
    halt 9
}

start_pebble() {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=pebble \
        -addext basicConstraints=critical,CA:FALSE -addext subjectAltName=DNS:pebble.test \
        -keyout pebble.key -out packages/pebble.pem 2>/dev/null
    jq -n --argjson life "$CERTIFICATE_LIFE" '{pebble: {listenAddress: ":14000", managementListenAddress: ":15000",
        certificate: "packages/pebble.pem", privateKey: "pebble.key", httpPort: 80, tlsPort: 5001,
        certificateValidityPeriod: $life}}' >pebble.json
    PEBBLE_VA_NOSLEEP=1 pebble -config pebble.json >pebble.log 2>&1 &
    await "pebble" curl -fsS --cacert packages/pebble.pem -o root.pem https://pebble.test:15000/roots/0
}

# `operator N COMMAND…` runs and counts a command of the manual.
operator() {
    printf 'chat%s# %s\n' "$1" "${*:2}" | tee -a commands | cut -c 1-120 >&2
    on "$@"
}

form_cluster() {
    title "from the package to three nodes"
    local n tokens began=$SECONDS
    for n in "${NODES[@]}"; do
        operator "$n" apt-get install --yes "/$(echo packages/1/*.deb)" >/dev/null
        [ "$(property "$n" ActiveState)" = inactive ] || fail "the package has started a node"
    done
    operator 1 rove-server init --dir /etc/rove --host chat1.test --acme admin@chat.test \
        --acme-directory https://pebble.test:14000/dir --acme-ca /packages/pebble.pem >address
    operator 1 systemctl enable --now rove
    operator 1 rove-server cluster invite 2 >tokens
    mapfile -t tokens <tokens
    for n in 2 3; do
        operator "$n" rove-server join "${tokens[n - 2]}" --dir /etc/rove --host "chat$n.test"
        operator "$n" systemctl enable --now rove
    done
    on 1 rove-server cluster wait --nodes 3
    formed="$((SECONDS - began)) s and $(wc -l <commands) commands, of which ${#NODES[@]} install the package"
    for n in "${NODES[@]}"; do
        await "the status" has ready property "$n" StatusText
        on "$n" test -d /var/lib/rove/raft
        [ -z "$(on "$n" find /etc/rove /var/lib/rove ! -user rove)" ] || fail "files do not belong to the user rove"
    done
}

certificate() {
    openssl s_client -connect "chat$1.test:7683" -CAfile root.pem -verify_return_error \
        -verify_hostname "chat$1.test" </dev/null 2>/dev/null | openssl x509 -noout "${@:2}"
}
is_renewed() { certificate "$1" -serial >serial && ! cmp -s serial first-serial; }

chat_in_browser() {
    title "the web chat"
    local key browser
    key=$(certificate 2 -pubkey | openssl pkey -pubin -outform der | openssl dgst -sha256 -binary | base64)
    on 2 rove-server admin set accounts.sign_up open
    python3 "$repository/packaging/test/browser.py" https://chat2.test:7683/ "$key" alice bob "From the web" "Welcome" &
    browser=$!
    await "Alice's message" has "From the web" as cluster-bob history alice
    as cluster-bob accept alice
    as cluster-bob send alice Welcome
    wait "$browser"
}

# Sends numbered messages until the file `enough` exists. Each must be acknowledged.
send_messages() {
    local n=0
    until [ -e enough ]; do
        as cluster-carla send bob "flow $((++n))" --timeout 60 >/dev/null
        echo "flow $n" >>sent
        sleep 0.2
    done
}
has_sent() { [ "$(wc -l <sent)" -ge "$1" ]; }
messages_flow() {
    kill -0 "$sender" || fail "a message was not acknowledged"
    await "more messages" has_sent $(($(wc -l <sent) + 3))
}

upgrade() {
    title "an upgrade, node by node"
    local n before
    for n in "${NODES[@]}"; do
        before=$(property "$n" MainPID)
        has "still runs the old program" on "$n" apt-get install --yes "/$(echo packages/2/*.deb)"
        [ "$(property "$n" MainPID)" = "$before" ] || fail "the package has restarted the node"
        has "(deleted)" on "$n" readlink "/proc/$before/exe"
        on "$n" systemctl restart rove
        on "$n" rove-server cluster wait
        [ "$(on "$n" readlink "/proc/$(property "$n" MainPID)/exe")" = /usr/bin/rove-server ]
        messages_flow
    done
}

check_messages() {
    local n
    for n in "${NODES[@]}"; do
        as "reader-$n" log-in bob --server "$(sed "s/chat1/chat$n/" address)"
        as "reader-$n" history carla --json --limit 100000 | jq -r '.text // empty' | grep '^flow' | diff sent -
        [ "$(property "$n" NRestarts)" = 0 ] || fail "node $n has failed and was started again"
    done
}

test_service() {
    title "the unit, and commands of root"
    exposure=$(on 1 systemd-analyze security rove | sed -n 's/.*exposure level for rove.service: \([^ ]* [A-Z]*\).*/\1/p')
    on 1 systemctl reload rove
    on 1 rove-server admin set accounts.sign_up invitation
    on 1 install -d -o rove -g rove /srv/backups
    on 1 rove-server backup init /srv/backups
    on 1 rove-server backup run
    on 1 test -s /usr/share/man/man1/rove-server-init.1.gz
    has "complete -" on 1 bash -c '. /usr/share/bash-completion/completions/rove-server; complete -p rove-server'

    # A start with a wrong configuration must fail, and name the key.
    on 3 systemctl stop rove
    on 3 sed -i '1i drain_z = 5' /etc/rove/rove.toml
    if on 3 systemctl start rove 2>/dev/null; then fail "a wrong configuration starts"; fi
    await "the error" has drain_z on 3 journalctl --unit rove
}

test_removal() {
    title "purge and install again"
    has "/var/lib/rove is kept" on 2 apt-get purge --yes rove
    if on 2 sh -c 'grep -qs rove-server /proc/[0-9]*/comm'; then fail "the node runs after a purge"; fi
    on 2 apt-get install --yes "/$(echo packages/2/*.deb)" >/dev/null
    on 2 systemctl enable --now rove
    await "the node" on 2 rove-server health
    as cluster-carla send bob "After the purge"

    title "a restore on a new machine"
    on 1 systemctl stop rove
    on 2 systemctl stop rove
    on 3 sh -c 'apt-get purge --yes rove && rm -r /etc/rove /var/lib/rove' >/dev/null
    on 3 apt-get install --yes "/$(echo packages/2/*.deb)" >/dev/null
    if on 3 systemctl start rove 2>/dev/null; then fail "a node starts before init"; fi
    cp -R chat1/srv/backups chat1/etc/rove/backup.key chat3/srv
    on 3 mount -t tmpfs data /var/lib/rove
    on 3 rove-server restore /srv/backups --key /srv/backup.key --dir /etc/rove --host chat3.test >/dev/null
    on 3 systemctl enable --now rove
    on 3 test -d /var/lib/rove/state
    has carla on 3 rove-server admin account list
}

make_network
for n in "${NODES[@]}"; do boot "$n"; done
test_archive
test_image
start_pebble
for n in "${NODES[@]}"; do await "the boot of machine $n" has_booted "$n"; done
form_cluster
two_people_chat cluster "$(cat address)" on 1 rove-server admin invite
: >sent
send_messages &
sender=$!

title "a certificate from pebble"
for n in "${NODES[@]}"; do await "a certificate on node $n" certificate "$n" -serial; done
certificate 1 -serial | tee first-serial
chat_in_browser
title "its renewal"
for n in "${NODES[@]}"; do await "a new certificate on node $n" is_renewed "$n"; done
messages_flow
upgrade
touch enough
wait "$sender"
check_messages
test_service
test_removal

cat <<END

PASSED
  from the package to three nodes:  $formed
  size of the deb:                  $(stat -c %s packages/1/*.deb | numfmt --to=si --format=%.1f --suffix=B)
  exposure of the unit:             $exposure
  messages, all stored once:        $(wc -l <sent)
END
