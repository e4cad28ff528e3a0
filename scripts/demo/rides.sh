#!/usr/bin/env bash
# Demo: runs the ride-hailing sample of apps/rides against a temporary server.
#
#   scripts/demo/rides.sh            plays one ride
#   scripts/demo/rides.sh --check    also checks its types against the generated client and the npm
#                                    package, with the tools of `make tools`, and runs the requests
#                                    of docs/backend
#   scripts/demo/rides.sh --page     serves the page of a ride for a browser, until Ctrl-C
#
# With ROVE_BIN, the directory of rove-server, it builds neither the server nor the npm package.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh
. scripts/dev-server.sh

[[ $* =~ ^(--check|--page)?$ ]] || { echo "usage: scripts/demo/rides.sh [--check | --page]" >&2 && exit 2; }
if reason=$(web_tools_missing); then echo "The sample needs the npm package: $reason" >&2 && exit 1; fi
mypy=("$(python)" -m mypy --strict --follow-imports silent --no-error-summary --cache-dir "$(cache_dir)/mypy-rides")

pinned_python apps/rides
start_server --app --log-level warn
# The same link as `npm install ../../client-lib/web` makes.
mkdir -p apps/rides/node_modules
ln -sfn ../../../client-lib/web apps/rides/node_modules/rove-client

generate() {
    "$venv/python3" apps/rides/document.py "$url" >"$scratch/app.json" || return
    "$venv/openapi-python-client" generate --path "$scratch/app.json" --config apps/rides/generator.yml \
        --meta none --output-path "$scratch/rove_api" --fail-on-warning
}
play() { PYTHONPATH=$scratch "$venv/python3" -B apps/rides/demo.py "$url"; }
check() {
    local tools=client-lib/web/node_modules/.bin
    MYPYPATH=$scratch "${mypy[@]}" --python-executable "$venv/python3" apps/rides/*.py &&
        "$tools/tsc" --project apps/rides && "$tools/prettier" --tab-width 2 --print-width 120 --check apps/rides/{*.mjs,page}
}
# The sample has no node_modules of its own, so the packages come from client-lib/react.
build_page() {
    local react=client-lib/react site=$scratch/site
    NODE_PATH=$react/node_modules "$react/node_modules/.bin/esbuild" apps/rides/page/main.tsx --bundle --minify \
        --format=esm --jsx=automatic --tsconfig-raw={} --alias:rove-react="./$react/dist/index.js" \
        --outdir="$site" --log-level=warning || return
    cp client-lib/web/dist/{worker.js,rove.wasm} "$site"
    cp "$react/dist/style.css" "$site/main.css"
    sed "s|\$server|$url|" apps/rides/page/index.html >"$site/index.html"
}
# Runs the blocks of the guide that use its function `app`, as another backend.
guide() {
    awk '/^```sh$/ { block = ""; next }
        /^```$/ && block ~ /(^|\n)app / { printf "%s", block }
        /^```/ { block = ""; next }
        !/^export / { sub(/create rides/, "create guide"); block = block $0 "\n" }' \
        docs/backend/{README,streams,queue,import-export}.md | ROVE=$url bash -eu >"$scratch/guide" ||
        { tail -n 1 "$scratch/guide" >&2 && return 1; }
    grep -q '"text":"Thanks!"' "$scratch/guide"
}

step "a Python client from the OpenAPI document" generate
if [[ $* == --page ]]; then
    scripts/react.sh
    step "the page" build_page
    PYTHONPATH=$scratch "$venv/python3" -B apps/rides/serve.py "$url" "$scratch/site"
    exit
fi
step "one ride" play
[ $# -eq 0 ] || step "the requests of the guide" guide
[ $# -eq 0 ] || step "types and format" check
