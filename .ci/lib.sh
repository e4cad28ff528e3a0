# The frame of .ci/run, .ci/release and .ci/ship. They define `jobs` and a function `job_NAME` for
# each, and call `run_jobs`.
# shellcheck shell=bash

# One stream for output and errors, so that logs keep their order.
exec </dev/null 2>&1
. scripts/lib.sh

export CARGO_TERM_PROGRESS_WHEN=never CARGO_TERM_COLOR=${CARGO_TERM_COLOR:-never}

# The checks use the library that the packages contain.
export ROCKSDB_FROM_SOURCE=1

# The default directory of rustup, which may be missing in PATH.
command -v cargo >/dev/null || export PATH="$HOME/.cargo/bin:$PATH"
use_tools

# The IRC logs are not a part of the repository. A machine may keep them beside the clone.
if [ -z "${ROVE_IRC_LOGS:-}" ] && [ -d ../shared/data/irc ]; then
    ROVE_IRC_LOGS=$(cd ../shared/data/irc && pwd)
    export ROVE_IRC_LOGS
fi

failed=0
rows=()
# `note CHECK OUTCOME` prints a row of the summary.
note() {
    rows+=("$(printf '%-44.44s %s' "$1" "$2")")
    printf '== %s\n' "${rows[${#rows[@]} - 1]}"
}

# Runs a command and notes its result. Later commands run also after a failure, so that one run
# shows all errors.
run() {
    local started=$SECONDS outcome="ok"
    printf '\n== %s\n' "$*"
    "$@" || { outcome="FAILED with exit code $?" failed=$((failed + 1)); }
    note "$*" "$outcome, $(minutes $((SECONDS - started)))"
}

# Lets the jobs share one build, which a new commit alone does not change.
share_build() {
    optimise
    export ROVE_BUILD_COMMIT=00000000
}

# Builds all that the tests need, at the first call. With ROVE_BIN, later scripts build nothing.
build_once() {
    local before=$failed
    [ -z "${is_built:-}" ] || return 0
    run scripts/test.sh --build
    [ "$failed" -eq "$before" ] || summarise
    ROVE_BIN=$(target_dir)/debug is_built=yes
    export ROVE_BIN
}

# Runs a command that needs the build.
run_built() { build_once && run "$@"; }

# Prints the summary, and exits.
summarise() {
    printf '\n== summary\n'
    printf '   %s\n' "${rows[@]}"
    printf '   %s in %s\n' "$([ "$failed" -eq 0 ] && echo PASSED || echo FAILED)" "$(minutes "$SECONDS")"
    exit $((failed > 0))
}

# Starts this script again in a copy of the checkout, so that a new clone can use earlier builds.
# With CARGO_TARGET_DIR, or without git, it stays here.
move_to_cache() {
    local home
    [ -z "${CARGO_TARGET_DIR:-}" ] && [ -e .git ] || return 0
    mkdir -p "$(cache_dir)/ci"
    home=$(cd "$(cache_dir)/ci" && pwd)
    flock --nonblock "$home" true || echo "another run uses $home; waiting for it"
    export CARGO_TARGET_DIR=$home/target ROVE_CI_RESULTS=$home/results
    exec flock --close "$home" .ci/checkout.sh "$home/checkout" ".ci/${0##*/}" "$@"
}

install_tools() { make tools; }
build_rocksdb() { scripts/bootstrap.sh --quick; }
# The tools mostly wait for the network, and RocksDB uses one core.
tools_and_rocksdb() { scripts/bootstrap.sh --compilers && side_by_side install_tools build_rocksdb; }

# `run_jobs [JOB…]` runs these jobs, or all. With --list, it prints their names as JSON.
# shellcheck disable=SC2154
run_jobs() {
    local job names=${jobs[*]}
    if [ "${1:-}" = --list ]; then echo "[\"${names// /\",\"}\"]" && return; fi
    [ $# -gt 0 ] || set -- "${jobs[@]}"
    for job; do
        declare -F "job_$job" >/dev/null || { echo "$0 has no job \"$job\". Its jobs are: $names" && return 2; }
    done
    move_to_cache "$@"
    printf 'rove: %s\n' "$(git log -1 --format='%h %s' 2>/dev/null || echo 'not a git checkout')"
    printf 'on:   %s, %s, %s cores\n' "$(uname -srm)" "$(rustc --version || echo 'no rustc')" "$(getconf _NPROCESSORS_ONLN)"
    printf 'into: %s\n' "$(target_dir)"

    collect_skips
    if [ "$*" = sources ]; then run install_tools; else run tools_and_rocksdb; fi
    for job; do "job_$job"; done
    run .ci/skips.sh
    summarise
}
