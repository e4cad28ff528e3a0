# The part of scripts/test.sh that builds and runs tests by their names.
# shellcheck shell=bash disable=SC2154

names=()

# Selects the test programs for these arguments, and builds what their tests start.
build_named() {
    local name flags
    for name; do
        [[ $name != -* ]] || break
        names+=("$name")
    done
    scripts/bootstrap.sh --quick
    if [ ${#names[@]} -gt 0 ] && { "$(python)" --version && git rev-parse; } >/dev/null 2>&1; then
        flags=$("$(python)" scripts/named.py "${names[@]}")
        read -ra programs <<<"$flags"
    fi
    case ${programs[*]} in
        *"features --package=rove-sim --test="* | *"features --package=rove-tests --test=faults") optimise ;;
    esac
    case ${programs[*]} in
        --workspace*) build --workspace "${started_by_tests[@]}" --tests ;;
        *rove-tests* | *rove-benches* | *rove-terminal*--test=*)
            # In one build, so that the tests compile beside the server.
            build --package=rove-{server,terminal} "${started_by_tests[@]}" "${programs[@]}"
            ;;
        *) return ;;
    esac
    if cargo test "${programs[@]}" --locked --quiet -- --list ${names[@]+"${names[@]}"} | grep '^sdk::' >/dev/null; then
        prepare_sdks
    fi
}

# Unlike nextest, `cargo test` needs names and --no-capture after `--`, and passes if no test ran.
run_named() {
    local flag flags=() last=(--)
    if command -v cargo-nextest >/dev/null; then run_rust "$@"; return; fi
    shift ${#names[@]}
    for flag; do
        shift
        case $flag in
            --) break ;;
            --no-capture | --nocapture) last+=(--no-capture) ;;
            *) flags+=("$flag") ;;
        esac
    done
    run_rust ${flags[@]+"${flags[@]}"} "${last[@]}" "$@" ${names[@]+"${names[@]}"} | only_tests_that_ran
}

# Hides the reports of programs without a selected test. Fails if no test ran.
only_tests_that_ran() {
    local line ran=""
    while IFS= read -r line; do
        case $line in
            "" | "running 0 tests" | "test result: ok. 0 passed"*) continue ;;
            "test result: "* | *": test") ran=yes ;;
        esac
        printf '%s\n' "$line"
    done
    [ -n "$ran" ] || { echo "No test ran. Check the name; an ignored test needs \`-- --ignored\`." >&2 && return 1; }
}
