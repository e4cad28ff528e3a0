#!/usr/bin/env bash
# Tests lint.sh in a small repository: each of its checks must reject a bad file, and leave
# the other files alone.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh

web=client-lib/web
# If this fails, the checks below report it.
if command -v npm >/dev/null; then { web_packages && npm_packages client-lib/react; } || true; fi
repository=$(mktemp -d)
trap 'rm -rf "$repository"' EXIT
mkdir -p "$repository"/{scripts/checks,tests,"$web"/{src,test},apps/web/src,client-lib/react/src,apps/rides/page}
for file in scripts/{lib,checks/lint}.sh ruff.toml .editorconfig "$web"/{tsconfig.json,.oxlintrc.json} \
    {apps/web,client-lib/react,apps/rides/page}/tsconfig.json client-lib/react/package.json; do
    cp "$file" "$repository/$file"
done
ln -s "$PWD/$web/node_modules" "$repository/$web/node_modules"
ln -s "$PWD/apps/web/node_modules" "$repository/apps/web/node_modules"
ln -s "$PWD/client-lib/react/node_modules" "$repository/client-lib/react/node_modules"
cd "$repository"
# In a hook of git, these variables point to the real repository.
unset "${!GIT_@}"
git init --quiet

printf '%s\n' scripts/spared_old.py scripts/deleted.py >scripts/checks/unlinted.txt
echo 'import os;x=1' >scripts/spared_old.py
printf 'def untyped(value):\n    return value\n' | tee scripts/untyped.py >tests/spared_untyped.py
echo 'import os' >tests/unused.py
echo 'x=1' >tests/unformatted.py
echo 'export const count: number = "one";' | tee {"$web"/src,client-lib/react/src,apps/rides/page}/mistyped.ts >apps/web/src/mistyped.ts
echo '{ "scripts": { "types": "true" } }' >"$web/package.json"
echo 'export const count = 1;' >scripts/unseen.ts
printf 'async function send() {}\nexport function run() {\n  send();\n}\n' >"$web/test/floating.test.ts"
printf 'import { test } from "node:test";\n\ntest("passes", () => {});\n' >"$web/test/spared.test.ts"
echo 'fun main() = println( 1 )' >tests/Spaces.kt

status=0
fail() { echo "scripts/checks/lint.sh $1" >&2 && status=1; }
output=$(NO_COLOR=1 ROVE_SKIPPED="" scripts/checks/lint.sh 2>&1) && fail "accepts bad files"

# `rejects TOOL CHECK FINDING…`: the check has failed and printed the findings, or its tool is
# missing.
rejects() {
    local tool=$1 title=$2 finding reason
    shift 2
    reason=$(sed -n "s/^ -- *$tool: //p" <<<"$output")
    [ -z "$reason" ] || { skipped "$tool: $reason" && return; }
    for finding in "FAILED $title," "$@"; do
        grep -qF "$finding" <<<"$output" || fail "does not print \"$finding\""
    done
}
rejects git "list of unlinted files" "remove scripts/deleted.py"
rejects oxlint "oxlint" "floating.test.ts" "no-floating-promises"
rejects tsc "tsc" "$web/src/mistyped.ts" {apps/web/src,client-lib/react/src,apps/rides/page}/mistyped.ts "TS2322"
rejects tsc "files of tsc" "scripts/unseen.ts: add it"
rejects ruff "ruff check" "tests/unused.py" "\`os\` imported but unused"
rejects ruff "ruff format" "tests/unformatted.py"
rejects mypy "mypy" "scripts/untyped.py" "no-untyped-def"
rejects ktlint "ktlint" "Spaces.kt" "paren-spacing"
! grep -q spared <<<"$output" || fail "rejects a file that it must accept"

[ "$status" -eq 0 ] || printf '\nIts output:\n%s\n' "$output" >&2
exit "$status"
