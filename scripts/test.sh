#!/usr/bin/env bash
# Runs tests. The last line has the result.
#
#   scripts/test.sh --quick                  the quick tier of tests/tiers.txt; needs no optional tool
#   scripts/test.sh [--all [PART…] [FLAG…]]  all tests, or only these parts: rust, doctests, mls,
#                                            native, node, browsers. Flags go to the runner of rust
#   scripts/test.sh --rest [PART…] [FLAG…]   the same without the quick and the long tier, and Firefox
#   scripts/test.sh --build                  only builds what --all and --rest need
#   scripts/test.sh NAME… [FLAG…]            the Rust tests whose names contain NAME. It builds only
#                                            their programs. Flags go to nextest, or to `cargo test`
#
# If ROVE_BIN is set, --all and --rest take it that --build has run.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh
. scripts/named.sh

usage() { sed -n '/^#   /s/^# //p' scripts/test.sh; }
refuse() { echo "$1. Usage:" >&2 && usage >&2 && exit 2; }

case ${1:-} in
    -h | --help) usage && exit ;;
    "" | --all) tier=all what="all tests" ;;
    --quick) tier=quick what="the quick tests" ;;
    --rest) tier=rest what="the tests that are neither quick nor long" ;;
    --build) tier=build what="the build of the tests" ;;
    *) tier=named what="the selected tests" ;;
esac
all_parts="rust doctests mls native node browsers"
parts=""
if [ "$tier" != named ] && [ $# -gt 0 ]; then
    shift
    while [[ $tier =~ all|rest && $# -gt 0 && $1 != -* ]]; do
        [[ " $all_parts " == *" $1 "* ]] || refuse "There is no part \"$1\""
        parts+=" $1"
        shift
    done
    [[ $tier =~ all|rest || $# -eq 0 ]] || refuse "--$tier takes no arguments"
    what+=${parts:+" (${parts# })"}
fi
# Cargo's flags for the test programs.
programs=(--workspace --tests)
started_by_tests=(--bin rove --bin rove-server --example other-release --example count-rows)

use_tools
collect_skips
failed=()
check() { step "$@" || failed+=("$1"); }

# Keeps the settings of the user and the machine away from the programs under test.
isolate() {
    local name
    for name in "${!ROVE_@}"; do
        case ${name#ROVE_} in
            ANDROID | BROWSER | BUILD_COMMIT | CACHE_DIR | CHITCHAT | IRC_LOGS | JNA | KOTLIN | OLD_PROGRAMS | PYTHON | ROUND_TRIP_MS | SKIPPED | THIN | WRITE_*) ;;
            *) unset "$name" ;;
        esac
    done
    # The same cases in each run. Another seed tries others.
    export PROPTEST_RNG_SEED=${PROPTEST_RNG_SEED:-1}
    # All servers of the tests are on this machine.
    unset http_proxy https_proxy all_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY
    # An empty configuration of curl hides that of the user.
    CURL_HOME=$(target_dir)/tmp/curl
    export CURL_HOME
    mkdir -p "$CURL_HOME" && : >"$CURL_HOME/.curlrc"
    # Without nextest, all tests of a program share one process and its limit of open files.
    ulimit -S -n "$(ulimit -H -n)" 2>/dev/null || ulimit -S -n 10240 2>/dev/null || true
}

# Tells the tests where the optional tools are.
find_tools() {
    export ROVE_PYTHON="${ROVE_PYTHON:-$(python)}"
    if ROVE_KOTLIN="$(kotlin_home)" && [ -e "$(jna)" ]; then
        ROVE_JNA="$(jna)"
        export ROVE_KOTLIN ROVE_JNA
        if ROVE_ANDROID=$(android_stubs); then export ROVE_ANDROID; else unset ROVE_ANDROID; fi
    fi
}

# Builds the packages for app developers, and the programs that test them.
prepare_sdks() {
    if "$(python)" -c 'import pip' 2>/dev/null; then
        check "packages of the SDK" scripts/sdk.sh debug
        check "programs in Kotlin and Swift" tests/sdk/build.sh
    else
        skipped "packages of the SDK: Python with pip is not installed; run \`make tools\`"
    fi
}

# Sets the arguments with which the test runner selects the tier.
filter=()
select_tier() {
    local slow name
    case $tier in
        quick) set -- all long ;;
        rest) set -- all ;;
    esac
    slow=$(scripts/tiers.sh "$@") || conclude "" "" "tests/tiers.txt"
    filter=(-- --exact)
    for name in $slow; do
        if [ "$tier" = quick ]; then filter+=(--skip "$name"); else filter+=("$name"); fi
    done
    # With --exact, nextest ignores --skip.
    if [ "$tier" = quick ] && command -v cargo-nextest >/dev/null; then
        filter=(--filterset "not test(/^(${slow//$'\n'/|})\$/)")
    fi
}

# No retries: a test that fails sometimes is a bug. 1.5 tests per core run in parallel, because most
# tests with servers wait for them.
run_rust() {
    local threads=$(($(getconf _NPROCESSORS_ONLN) * 3 / 2))
    set -- "$@" ${filter[@]+"${filter[@]}"}
    if command -v cargo-nextest >/dev/null; then
        nice -n "${niceness:-0}" cargo nextest run "${programs[@]}" --locked --no-fail-fast --test-threads "$threads" \
            --status-level slow --final-status-level fail "$@"
    else
        RUST_TEST_THREADS=$threads cargo test "${programs[@]}" --locked --no-fail-fast --quiet "$@"
    fi
}

# Tests with servers leave a third of the processor idle. The simulators read no clock, so they run
# in that time.
rust_tests() {
    [ "$tier" = all ] || select_tier
    if command -v cargo-nextest >/dev/null; then
        check "tests" side_by_side run_foreground run_simulations
    else
        check "tests" run_rust ${runner_flags[@]+"${runner_flags[@]}"}
    fi
}
run_foreground() { run_rust --profile foreground ${runner_flags[@]+"${runner_flags[@]}"}; }
run_simulations() { niceness=15 run_rust --profile background ${runner_flags[@]+"${runner_flags[@]}"}; }

doctests_tests() { check "documentation tests" cargo test --workspace --doc --locked --quiet; }

mls_tests() {
    check "tests with mls-rs" env -u CARGO_PROFILE_DEV_OPT_LEVEL \
        cargo test --manifest-path tests/mls-interop/Cargo.toml --target-dir "$(target_dir)" --locked --quiet
}

# Stories of the web chat that take 20 s or more, and check code that seldom changes.
long_stories=({first-hour,groups,input,language,lost,people,portal,readers,team,troubles}.test.ts)

has_web_tools() {
    local reason
    reason=$(web_tools_missing) || return 0
    skipped "tests of client-lib/web: $reason"
    return 1
}

node_tests() { if has_web_tools; then check "tests in Node" web_npm test; fi; }

# The React package, the npm package in browsers, and the web chat.
browsers_tests() {
    has_web_tools || return 0
    check "tests of the React package" react_tests
    if [ "$tier" = rest ]; then
        TEST_SKIP="${long_stories[*]} slow.test.ts" ROVE_BROWSER=${ROVE_BROWSER:-chromium} page_tests
    else
        page_tests
    fi
}

react_tests() { scripts/react.sh && react_npm test; }

page_tests() {
    check "tests in browsers" web_npm run test:browser
    check "tests of the web chat" chat_npm test
}

# The adapter for Android, the C API, and React Native on top of it.
native_tests() {
    if [ -n "${ROVE_ANDROID:-}" ]; then
        check "Kotlin for Android" "$(python)" -B scripts/android/check.py "$ROVE_KOTLIN" "$ROVE_ANDROID" \
            "$(target_dir)/sdk-debug/maven/chat/rove/rove/$(version)/rove-$(version).jar" "$ROVE_JNA"
    else
        skipped "Kotlin for Android: make tools installs Kotlin and pip, and on Debian the stubs of Android's API"
    fi
    if [ "$(uname -s)" != Linux ]; then
        skipped "C and React Native: their tests need Linux"
        return
    fi
    ROVE_BIN=$(target_dir)/debug check "C API" scripts/suites/c.sh
    if has_node; then check "React Native" scripts/suites/jsi.sh; else skipped "React Native: install Node.js 20"; fi
}

build() { step "build" cargo build --locked "$@" || conclude "" "" "build"; }

build_all() {
    prepare_server --debug || failed+=("RocksDB or the web chat")
    if [[ $parts =~ ^(\ node|\ browsers)+$ ]]; then
        build --workspace "${started_by_tests[@]}"
    else
        build --workspace "${started_by_tests[@]}" --tests
        prepare_sdks
    fi
}

[ "$tier" = quick ] || find_tools
case $tier in
    named) build_named "$@" ;;
    quick)
        step "programs" build_programs || conclude "" "" "build"
        build --workspace "${started_by_tests[@]}" --tests
        ;;
    *)
        optimise
        if [ "$tier" = build ] || [ -z "${ROVE_BIN:-}" ]; then build_all; fi
        ;;
esac
built=$SECONDS

isolate
case $tier in
    build) ;;
    named) check "tests" run_named "$@" ;;
    quick)
        select_tier
        check "tests" run_rust
        ;;
    *)
        runner_flags=("$@")
        for part in ${parts:-$all_parts}; do "${part}_tests"; done
        ;;
esac
conclude "$what" "$((SECONDS - built)) s for testing, $built s for building" ${failed[@]+"${failed[@]}"}
