#!/usr/bin/env bash
# Runs all tests, including the end-to-end tests with real programs and the examples in the
# documentation. Arguments are passed to the test runner, for instance a part of a test's name. The
# last line has the result.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh

started=$SECONDS
failed=()
# Tests that are skipped write the reason to this file. Test runners would show them as passed.
ROVE_SKIPPED="$(mktemp "${TMPDIR:-/tmp}/rove-skipped.XXXXXX")"
export ROVE_SKIPPED
ROVE_PYTHON="${ROVE_PYTHON:-$(python)}"
export ROVE_PYTHON
if ROVE_KOTLIN="$(kotlin_home)" && [ -e "$(jna)" ]; then
    ROVE_JNA="$(jna)"
    export ROVE_KOTLIN ROVE_JNA
fi
trap 'rm -f "$ROVE_SKIPPED"' EXIT

# The npm package in Node and in browsers, and the web chat.
test_web() {
    local reason
    if reason=$(web_tools_missing); then
        echo "tests of client-lib/web: $reason" >>"$ROVE_SKIPPED"
        return
    fi
    step "tests in Node" web_npm test || failed+=("tests in Node")
    step "tests in browsers" web_npm run test:browser || failed+=("tests in browsers")
}

# The server embeds the web chat, so it comes first.
[ $# -gt 0 ] || scripts/web.sh --if-possible || failed+=("web chat")
# The end-to-end tests need the programs, and the time for building does not count as time for
# testing.
if step "build" cargo build --workspace --bins --tests --examples --locked; then
    # The packages for app developers, with the library that was just built.
    step "packages of the SDK" scripts/sdk.sh debug || failed+=("packages of the SDK")
    tests_started=$SECONDS
    if cargo nextest --version >/dev/null 2>&1; then
        # No retries: a test that fails sometimes is a bug. Only slow and failed tests are listed.
        # 1.5 tests per core run in parallel, because most tests with servers wait for them.
        cores=$(getconf _NPROCESSORS_ONLN)
        step "tests" cargo nextest run --workspace --locked --no-fail-fast --test-threads $((cores * 3 / 2)) \
            --status-level slow --final-status-level fail "$@" || failed+=("tests")
    else
        step "tests" cargo test --workspace --lib --bins --tests --locked --no-fail-fast --quiet "$@" || failed+=("tests")
    fi
    if [ $# -eq 0 ]; then
        step "documentation tests" cargo test --workspace --doc --locked --quiet || failed+=("documentation tests")
        test_web
    fi
    tests_took=$((SECONDS - tests_started))
else
    failed+=("build")
    tests_took=0
fi

skips=$(wc -l <"$ROVE_SKIPPED")
if [ "$skips" -gt 0 ]; then
    printf '\n' >&2
    sort "$ROVE_SKIPPED" >&2
fi
if [ ${#failed[@]} -eq 0 ]; then
    what="all tests"
    [ "$skips" -eq 0 ] || what="all tests except $skips (skipped, see above)"
    printf '\n%sPASSED%s  %s: %d s for testing, %d s for building\n' \
        "$green" "$plain" "$what" "$tests_took" $((SECONDS - started - tests_took)) >&2
else
    printf '\n%sFAILED%s  %s\n' "$red" "$plain" "$(IFS=,; printf '%s' "${failed[*]}")" >&2
    exit 1
fi
