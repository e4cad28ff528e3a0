#!/usr/bin/env bash
# Runs the programs of the last release in tests/releases.txt together with today's.
#
#   scripts/releases.sh [PART…]    without a part, all run
#
#   build         only builds the released `rove` and `rove-server`, unless they are in the cache
#   stories       compares exit codes and JSON, and upgrades a cluster under traffic
#   conformance   the rove-check of the last release examines today's server and `rove`
#   hashes        the Rust tests that compare the state of old and new nodes
#
# ROVE_BIN may name the directory with today's programs for `stories` and `conformance`.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh
. scripts/dev-server.sh

all=(build stories conformance hashes)
[ $# -gt 0 ] || set -- "${all[@]}"
for part; do
    [[ " ${all[*]} " == *" $part "* ]] || { sed -n '/^#   /s/^# //p' scripts/releases.sh >&2 && exit 2; }
done

last=$(awk '/^[^#]/ { last = $2 } END { print last }' tests/releases.txt)
mkdir -p "$(cache_dir)/releases"
# The scripts of a release run in another directory, so they need an absolute path.
ROVE_CACHE_DIR=$(cd "$(cache_dir)" && pwd)
export ROVE_CACHE_DIR
home=$ROVE_CACHE_DIR/releases
released=$home/${last:0:8}

if ! git cat-file -e "$last^{commit}" 2>/dev/null; then
    echo "The history of this checkout lacks the release ${last:0:8}. In a shallow clone, run: git fetch --unshallow" >&2
    echo "For .ci/release, then also delete its copy of the checkout: $ROVE_CACHE_DIR/ci/checkout" >&2
    exit 1
fi

# `unpack FOLDER` writes the sources of the release.
unpack() { rm -rf "$1" && mkdir -p "$1" && git archive "$last" | tar -xm -C "$1"; }

# Builds debug programs without the web chat. A failed build leaves its directory for the next try.
build_release() {
    local sources=$home/build/sources target=$home/build/target ready=$home/build/programs
    unpack "$sources"
    (
        cd "$sources"
        unset CARGO_PROFILE_DEV_OPT_LEVEL ROCKSDB_LIB_DIR ROCKSDB_STATIC
        export CARGO_TARGET_DIR=$target CARGO_INCREMENTAL=0 ROVE_BUILD_COMMIT=$last
        scripts/bootstrap.sh --quick
        step "release ${last:0:8}" cargo build --locked --workspace --bin rove-server --bin rove
    )
    mkdir -p "$ready"
    cp "$target"/debug/{rove,rove-server} "$ready"
    mv "$ready" "$released"
    rm -rf "$home/build"
}

(
    if command -v flock >/dev/null; then flock 9; fi
    [ -d "$released" ] || build_release
) 9>"$home/lock"

if [ -n "${ROVE_BIN:-}" ]; then
    bin=$(cd "$ROVE_BIN" && pwd)
elif [[ $* =~ stories|conformance ]]; then
    scripts/bootstrap.sh --quick
    build_programs
fi

collect_skips
failed=()
check() { step "$@" || failed+=("$1"); }

part_build() { echo "$released"; }

part_stories() {
    check "test of the comparison" "$(python)" -B tests/releases/released_test.py
    check "stories" "$(python)" -B tests/releases/released.py --new "$bin" "$released"
}

# Has a shell of its own, which stops the server. `check` turns off `set -e`.
examine() (
    local package=$1/tests/conformance status=0
    # With its own cache, the release does not replace today's installation of rove-check.
    ROVE_CACHE_DIR=$home pinned_python "$package" || exit
    "$venv/pip" install --quiet --disable-pip-version-check --no-deps --no-build-isolation --force-reinstall "$package" || exit
    # The release expects public metrics.
    openssl rand -hex 32 >"$1/admin-token"
    server_settings=(ROVE_POLICY_SIGNALS=true ROVE_ADMIN_PUBLIC_METRICS=true ROVE_ADMIN_LISTEN=127.0.0.1:0
        "ROVE_ADMIN_TOKEN_FILE=$1/admin-token")
    ROVE_BIN=$bin start_cluster 1 || exit
    "$venv/rove-check" server "$address" --timeout 30 --strict | sed -u '/^ok /d' || status=1
    "$venv/rove-check" client --server "$address" --timeout 30 -- "$venv/python3" "$package/adapters/terminal.py" |
        sed -u '/^ok /d' || status=1
    exit "$status"
)

part_conformance() {
    local sources
    sources=$(mktemp -d "${TMPDIR:-/tmp}/rove-release.XXXXXX")
    unpack "$sources"
    check "rove-check of ${last:0:8}" examine "$sources"
    rm -rf "$sources"
}

part_hashes() {
    check "state hashes with ${last:0:8}" env ROVE_OLD_PROGRAMS="$released" scripts/test.sh \
        --filterset 'binary(e2e) & test(/^releases::old_release::/)' --run-ignored all
}

for part; do "part_$part"; done
conclude "released programs" "$*" ${failed[@]+"${failed[@]}"}
