#!/usr/bin/env bash
# Runs the programs of the last two releases in tests/releases.txt together with today's.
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

read -r previous last < <(awk '/^[^#]/ { previous = last; last = $2 } END { print previous, last }' tests/releases.txt)
mkdir -p "$(cache_dir)/releases"
# The scripts of a release run in another directory, so they need an absolute path.
ROVE_CACHE_DIR=$(cd "$(cache_dir)" && pwd)
export ROVE_CACHE_DIR
home=$ROVE_CACHE_DIR/releases
programs_of() { printf '%s\n' "$home/${1:0:8}"; }

for commit in "$previous" "$last"; do
    git cat-file -e "$commit^{commit}" 2>/dev/null && continue
    echo "The history of this checkout lacks the release ${commit:0:8}. In a shallow clone, run: git fetch --unshallow" >&2
    echo "For .ci/release, then also delete its copy of the checkout: $ROVE_CACHE_DIR/ci/checkout" >&2
    exit 1
done

# `unpack COMMIT FOLDER` writes the sources of a release. The files get the present time. Otherwise
# cargo would reuse the crates of another release that has the same version.
unpack() { rm -rf "$2" && mkdir -p "$2" && git archive "$1" | tar -xm -C "$2"; }

# Builds debug programs without the web chat. A failed build leaves its directory for the next try.
build_release() {
    local sources=$home/build/sources target=$home/build/target ready=$home/build/programs
    unpack "$1" "$sources"
    # Both releases optimise the same crates, so that they share compiled dependencies.
    {
        git show "$1:Cargo.toml" | awk '/^\[/ { inside = $0 == "[profile.dev.package]" } !inside'
        git show "$last:Cargo.toml" | awk '/^\[/ { inside = $0 == "[profile.dev.package]" } inside'
    } >"$sources/Cargo.toml"
    (
        cd "$sources"
        unset CARGO_PROFILE_DEV_OPT_LEVEL ROCKSDB_LIB_DIR ROCKSDB_STATIC
        export CARGO_TARGET_DIR=$target CARGO_INCREMENTAL=0
        scripts/bootstrap.sh --quick
        step "release ${1:0:8}" cargo build --locked --workspace --bin rove-server --bin rove
    )
    mkdir -p "$ready"
    cp "$target"/debug/{rove,rove-server} "$ready"
    mv "$ready" "$(programs_of "$1")"
}

(
    if command -v flock >/dev/null; then flock 9; fi
    for commit in "$previous" "$last"; do
        [ -d "$(programs_of "$commit")" ] || build_release "$commit"
    done
    rm -rf "$home/build"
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

part_build() { programs_of "$previous" && programs_of "$last"; }

part_stories() {
    check "test of the comparison" "$(python)" -B scripts/api/released_test.py
    check "stories" "$(python)" -B scripts/api/released.py --new "$bin" "$(programs_of "$previous")" "$(programs_of "$last")"
}

# Has a shell of its own, which stops the server. `check` turns off `set -e`.
examine() (
    local package=$1/tests/conformance status=0
    # With its own cache, the release does not replace today's installation of rove-check.
    ROVE_CACHE_DIR=$home pinned_python "$package" || exit
    "$venv/pip" install --quiet --disable-pip-version-check --no-deps --no-build-isolation --force-reinstall "$package" || exit
    server_settings=(ROVE_POLICY_SIGNALS=true)
    ROVE_BIN=$bin start_cluster 1 || exit
    "$venv/rove-check" server "$address" --timeout 30 --strict --known-failing tests/releases-known.txt | sed -u '/^ok /d' || status=1
    "$venv/rove-check" client --server "$address" --timeout 30 -- "$venv/python3" "$package/adapters/terminal.py" |
        sed -u '/^ok /d' || status=1
    exit "$status"
)

part_conformance() {
    local sources
    sources=$(mktemp -d "${TMPDIR:-/tmp}/rove-release.XXXXXX")
    unpack "$last" "$sources"
    check "rove-check of ${last:0:8}" examine "$sources"
    rm -rf "$sources"
}

part_hashes() {
    local commit
    for commit in "$previous" "$last"; do
        check "state hashes with ${commit:0:8}" env ROVE_OLD_PROGRAMS="$(programs_of "$commit")" scripts/test.sh \
            edits_and_reactions_keep_equal_hashes_during_an_upgrade \
            an_upgrade_keeps_equal_hashes_and_an_old_client_all_texts -- --include-ignored
    done
}

for part; do "part_$part"; done
conclude "released programs" "$*" ${failed[@]+"${failed[@]}"}
