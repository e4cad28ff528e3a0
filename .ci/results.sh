# Lets .ci/run leave out what has passed with the same inputs; see .ci/inputs.toml. A result is an
# empty file in $ROVE_CI_RESULTS. Without that variable, everything runs. Source .ci/lib.sh first.
# shellcheck shell=bash disable=SC2154

# Prints what decides a result besides the files of the repository.
tool_versions() {
    local tool
    for tool in rustc cargo-nextest cc node npm python3 java chromium nginx; do "$tool" --version 2>/dev/null || true; done
    "$(python)" -m pip freeze --disable-pip-version-check
    env | grep -E '^(CARGO_PROFILE_|PROPTEST_|ROVE_(BROWSER|ROUND_TRIP_MS|THIN)|RUSTFLAGS|SEEDS?=|TEST_)' | sort || true
    echo "${ROVE_IRC_LOGS:+logs} ${ROVE_CHITCHAT:+chitchat} $(id -u)"
}

inputs() { "$(python)" -B .ci/inputs.py "$@" <<<"$versions"; }

note_reuse() {
    local name=${1%-*}
    note "${name/-/ }" "passed before, and has not changed"
}

# `record RESULTS COMMAND…` runs the command. It stores the results unless a check fails, or is
# skipped without an allowed reason.
record() {
    local results=$1 before=$failed result
    shift
    "$@"
    [ "$failed" -eq "$before" ] && .ci/skips.sh >/dev/null || return 0
    mkdir -p "$ROVE_CI_RESULTS"
    for result in $results; do : >"$ROVE_CI_RESULTS/$result"; done
}

# `unless_passed NAME COMMAND…` runs the command if this job or subject has changed since it passed.
unless_passed() {
    local name=$1 result
    shift
    if [ -z "${ROVE_CI_RESULTS:-}" ]; then "$@"; return; fi
    versions=${versions:-$(tool_versions)}
    result=$(inputs result "$name")
    if [ -e "$ROVE_CI_RESULTS/$result" ]; then note_reuse "$result"; else record "$result" "$@"; fi
}

# `with_changed_subjects COMMAND…` runs the command, with flags that leave out the Rust tests whose
# subjects have all passed.
with_changed_subjects() {
    local subjects result tests results="" passed="none()" changed="none()"
    if [ -z "${ROVE_CI_RESULTS:-}" ] || ! command -v cargo-nextest >/dev/null; then "$@"; return; fi
    versions=${versions:-$(tool_versions)}
    subjects=$(inputs rust-tests)
    while read -r result tests; do
        if [ -e "$ROVE_CI_RESULTS/$result" ]; then
            note_reuse "$result"
            passed+=" | $tests"
        else
            results+=" $result" changed+=" | $tests"
        fi
    done <<<"$subjects"
    record "$results" "$@" --no-tests pass --filterset "not ($passed) | $changed"
}
