#!/usr/bin/env bash
# Installs Rove outside the checkout, as its users do, and lets two people chat with each result.
#
#   scripts/suites/test-install.sh [--debug] [--locked] [PART…]
#
#   programs   `cargo install --git` of the last commit, with the web chat
#   rust       rove-client of the last commit as a git dependency
#   python     the wheel of `make sdk`
#   npm        the package of `make web`
#   crates     `cargo publish --dry-run`, which builds each crate from its archive
#
# Without a part, all run. The libraries run the first programs of the guides in docs/sdk, with the
# server of `programs`, or with the programs in $ROVE_BIN. --debug builds without optimisation, and
# takes the wheel of `scripts/sdk.sh debug`. --locked takes the dependencies of Cargo.lock instead
# of the newest ones. Unless ROCKSDB_LIB_DIR is set, `programs` also compiles RocksDB.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh
. tests/kit/server.sh

debug="" locked="" parts=()
for argument; do
    case $argument in
        --debug) debug=yes ;;
        --locked) locked=yes ;;
        programs | rust | python | npm | crates) parts+=("$argument") ;;
        *) echo "usage: $0 [--debug] [--locked] [programs | rust | python | npm | crates]…" >&2 && exit 2 ;;
    esac
done
[ ${#parts[@]} -gt 0 ] || parts=(programs rust python npm crates)

root=$PWD target=$(target_dir)
url=file://${root// /%20}
commit=$(git rev-parse HEAD)
work=$(mktemp -d "${TMPDIR:-/tmp}/rove-install.XXXXXX")
trap 'rm -rf "$work"' EXIT
bin=${ROVE_BIN:-$work/bin}
# Cargo takes another copy of a workspace for the same one, and would use the crates that it has
# built from an earlier commit. So each run builds in an empty directory.
export CARGO_TARGET_DIR=$work/target
export ROVE_PASSWORD="a long password"

# `wait_for WHAT COMMAND…` repeats a command until it succeeds, for a minute at most.
wait_for() {
    local what=$1 end=$((SECONDS + 60))
    shift
    until "$@" >/dev/null 2>&1; do
        [ "$SECONDS" -lt "$end" ] || { echo "waited in vain for $what" >&2 && return 1; }
        sleep 0.1
    done
}

# Starts rove-server with these arguments until the part ends. Sets $address and $https.
serve() {
    [ -x "$bin/rove-server" ] || { echo "run the part 'programs' first, or set ROVE_BIN" >&2 && return 1; }
    spawn_server ready server.log "$bin/rove-server" "$@"
    # shellcheck disable=SC2064
    trap "kill $spawned; wait" EXIT
    await_server ready || { cat server.log >&2 && return 1; }
}

as() { "$bin/rove" --profile "$1" "${@:2}"; }
# `sees READER AUTHOR TEXT`
sees() { [[ $(as "$1" history "$2") == *"$3"* ]]; }

# `example GUIDE LANGUAGE` prints the first code block in this language, with the server's address.
example() {
    awk -v start="^\`\`\`$2" 'on && /^```/ { exit } on { print } $0 ~ start { on = 1 }' "$root/docs/sdk/$1.md" |
        sed -e "s|\"rove://[^\"]*\"|\"$address\"|" -e "s|localhost:7683|localhost:${https##*:}|"
}

# `shows TEXT FILE` prints the file, and fails unless it has the text.
shows() { cat "$2" && grep -qF "$1" "$2"; }

test_programs() {
    cargo install ${debug:+--debug} ${locked:+--locked} --root "$work" --git "$url" --rev "$commit" rove-server rove-terminal
    bin=$work/bin
    "$bin/rove-server" init --listen 127.0.0.1:0
    serve serve --config rove.toml
    as alice sign-up alice --server "$address" --invitation "$("$bin/rove-server" admin invite --config rove.toml)"
    as bob sign-up bob --server "$address" --invitation "$("$bin/rove-server" admin invite --config rove.toml)"
    as alice send bob "Hello, Bob"
    wait_for "the message of Alice" sees bob alice "Hello, Bob"
    as bob send alice "Hello, Alice"
    wait_for "the answer of Bob" sees alice bob "Hello, Alice"
    curl --silent --insecure --noproxy '*' --header 'accept: text/html' --output page "https://$https/"
    if command -v npm >/dev/null && has_target wasm32-unknown-unknown; then
        grep -q '<script' page || { cat page server.log >&2 && return 1; }
    else
        shows "built without the web chat" page
        shows "built without the web chat" server.log
    fi
}

test_rust() {
    serve dev --listen 127.0.0.1:0
    mkdir src
    example rust rust >src/main.rs
    cat >Cargo.toml <<EOF
[package]
name = "first"
edition = "2024"

[dependencies]
rove-client = { git = "$url", rev = "$commit" }
tokio = { version = "1", features = ["macros", "rt-multi-thread"] }
EOF
    [ -z "$locked" ] || cp "$root/Cargo.lock" .
    CARGO_PROFILE_DEV_DEBUG=false cargo run --quiet >output
    shows "1 unread" output
}

test_python() {
    serve dev --listen 127.0.0.1:0
    "$(python)" -m pip install --quiet --no-index --target modules "$target/sdk${debug:+-debug}"/rove-*.whl
    ls modules/rove-*.dist-info/licenses/LICENSE-{APACHE,MIT} >/dev/null
    example python python >first.py
    PYTHONPATH=modules timeout 60 "$(python)" first.py >output
    shows "alice: Hello, Bob" output
}

test_npm() {
    serve dev --listen 127.0.0.1:0
    echo '{ "private": true }' >package.json
    npm install --no-audit --no-fund --loglevel error "./$(npm pack --silent "$root/client-lib/web")"
    ls node_modules/rove-client/{README.md,dist/LICENSE-APACHE,dist/LICENSE-MIT,dist/THIRD-PARTY.txt} >/dev/null
    example javascript js >first.mjs
    as bob sign-up bob --server "$address"
    timeout 60 node first.mjs >output &
    wait_for "the message of Alice" sees bob alice "Hello Bob!"
    as bob send alice "Hello Alice!"
    wait $!
    shows "Bob says: Hello Alice!" output
}

test_crates() {
    cd "$root"
    cargo publish --dry-run --allow-dirty --locked --package=rove-{protocol,quic,text,mls-api,mls,client-core,client}
}

# Runs a part in its own directory and shell, which the first failed command ends. `set -e` would
# have no effect in a condition, so the result comes from `$?`.
failed=()
set +e
for part in "${parts[@]}"; do
    printf '%s==>%s %s\n' "$bold" "$plain" "$part" >&2
    mkdir -p "$work/$part"
    (
        set -e
        cd "$work/$part"
        "test_$part"
    )
    status=$?
    [ "$status" -eq 0 ] || failed+=("$part")
done
if [ ${#failed[@]} -gt 0 ]; then
    printf '\n%sFAILED%s  %s\n' "$red" "$plain" "${failed[*]}" >&2
    exit 1
fi
printf '\n%sPASSED%s  %s: %d s\n' "$green" "$plain" "${parts[*]}" "$SECONDS" >&2
