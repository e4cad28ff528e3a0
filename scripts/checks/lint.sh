#!/usr/bin/env bash
# Runs the linters and type checkers of TypeScript, Python and Kotlin on all files that git tracks
# or would add, except for those in scripts/checks/unlinted.txt. Continues after a failure.
#
#   scripts/checks/lint.sh [--fix]    --fix first mends what the tools can mend
#
# scripts/checks/lint-test.sh tests this script.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh

case "${1:-}" in
"") fix="" ;;
--fix) fix=yes ;;
*) echo "usage: scripts/checks/lint.sh [--fix]" >&2 && exit 2 ;;
esac

unlinted=scripts/checks/unlinted.txt
web=client-lib/web
native=client-lib/react-native
projects=("$web" apps/web client-lib/react apps/rides/page "$native" apps/react-native benches/jsi)
cache=$(cache_dir)
failed=()
check() { step "$@" || failed+=("$1"); }

# These folders of tests/ hold programs, which have tests of their own.
is_test() {
    local path=$1
    [[ ! $path =~ ^tests/(conformance|kit|releases)/ ]] || path=${path#tests/}
    [[ /$path =~ /tests?/|_test\.py$|\.test\.tsx?$ ]]
}

present=$(git -c core.quotePath=false ls-files --cached --others --exclude-standard)
web_files=() python_files=() kotlin_files=()
while read -r file; do
    [ -f "$file" ] || continue
    case $file in
    *.ts | *.tsx | *.mts | *.cts | *.js | *.mjs | *.cjs) web_files+=("$file") ;;
    *.py | *.pyi) python_files+=("$file") ;;
    *.kt | *.kts) kotlin_files+=("$file") ;;
    esac
done < <(grep -vxFf "$unlinted" <<<"$present")

# A new file with the name of a deleted one would escape the checks.
unlinted_files_exist() {
    local file status=0
    while read -r file; do
        [ -f "$file" ] || { echo "$unlinted: remove $file, which does not exist" >&2 && status=1; }
    done < <(grep -v '^#' "$unlinted")
    return "$status"
}

# oxlint looks for its type checker on the PATH.
run_oxlint() {
    PATH="$PWD/$web/node_modules/.bin:$PATH" oxlint --config "$web/.oxlintrc.json" --type-aware --deny-warnings \
        --report-unused-disable-directives ${fix:+--fix} "${web_files[@]}"
}

native_declarations() { npm_packages "$native" && npm --prefix "$native" --silent run build; }

run_tsc() {
    local project status=0
    for project in "${projects[@]}"; do
        # The repository of lint-test.sh has only some of them.
        [ ! -d "$project" ] || "$web/node_modules/.bin/tsc" --project "$project" "$@" || status=1
    done
    return "$status"
}

tsc_sees_all_source() {
    local seen file status=0
    seen=$(run_tsc --listFilesOnly) || return
    for file in "${web_files[@]}"; do
        if [[ $file =~ \.[cm]?tsx?$ ]] && ! is_test "$file" && ! grep -qF "/$file" <<<"$seen"; then
            echo "$file: add it to \"include\" in a tsconfig.json" >&2
            status=1
        fi
    done
    return "$status"
}

run_ruff() { "$(python)" -m ruff "$@" --no-cache --config ruff.toml "${python_files[@]}"; }

# One run for each folder, because scripts in different folders may have the same name. Errors in
# imported files are not reported: they are unlinted, or have their own run.
run_mypy() {
    local folder file files imports status=0
    while read -r folder; do
        # The sample imports a generated client, so `rides.sh --check` checks its types.
        [ "$folder" != apps/rides ] || continue
        # A package has one run for all its folders.
        [[ $folder != tests/conformance/rove_check/* ]] || continue
        files=()
        for file in "${python_files[@]}"; do
            if [[ $(dirname "$file") == "$folder" || ($folder == */rove_check && $file == "$folder"/*) ]] && ! is_test "$file"; then files+=("$file"); fi
        done
        # The failover benchmark imports modules of the roaming benchmark.
        imports=tests/kit$([ "$folder" != benches/failover ] || echo :benches/roaming)
        [ ${#files[@]} -eq 0 ] || MYPYPATH=$imports "$(python)" -m mypy --strict --follow-imports silent --no-error-summary \
            --cache-dir "$cache/mypy" "${files[@]}" || status=1
    done < <(for file in "${python_files[@]}"; do dirname "$file"; done | sort -u)
    return "$status"
}

# The launcher of conda-forge's package needs an activated environment, so Java runs its archive.
ktlint_jar=$cache/ktlint/libexec/ktlint/ktlint-cli-all.jar
run_ktlint() { java -jar "$ktlint_jar" --relative ${fix:+--format} "${kotlin_files[@]}"; }

check "list of unlinted files" unlinted_files_exist

if [ ${#web_files[@]} -gt 0 ]; then
    if ! command -v npm >/dev/null || ! node -e 'process.exit(parseInt(process.versions.node) < 20 ? 1 : 0)'; then
        skipped "oxlint: install Node.js 20 or newer, with npm"
        skipped "tsc: install Node.js 20 or newer, with npm"
    else
        { web_packages && npm_packages client-lib/react; } || failed+=("npm packages")
        # The web chat and React see the package only through its declarations.
        check "declarations of the npm package" web_npm run types
        [ ! -d "$native" ] || check "declarations for React Native" native_declarations
        check "oxlint" run_oxlint
        check "tsc" run_tsc
        check "files of tsc" tsc_sees_all_source
    fi
fi

if [ ${#python_files[@]} -gt 0 ]; then
    if ! "$(python)" -m ruff --version >/dev/null 2>&1; then
        skipped "ruff: make tools installs it"
    elif [ -n "$fix" ]; then
        check "ruff format" run_ruff format
        check "ruff check" run_ruff check --fix
    else
        check "ruff format" run_ruff format --diff --quiet
        check "ruff check" run_ruff check --quiet
    fi
    if "$(python)" -c 'import mypy' 2>/dev/null; then
        check "mypy" run_mypy
    else
        skipped "mypy: make tools installs it"
    fi
fi

if [ ${#kotlin_files[@]} -gt 0 ]; then
    if [ -e "$ktlint_jar" ] && command -v java >/dev/null; then
        check "ktlint" run_ktlint
    else
        skipped "ktlint: make tools installs it, with Java"
    fi
fi

if [ ${#failed[@]} -gt 0 ]; then
    printf '%sFAILED%s  %s\n' "$red" "$plain" "$(IFS=,; printf '%s' "${failed[*]}")" >&2
    exit 1
fi
