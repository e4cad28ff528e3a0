#!/usr/bin/env bash
# Sends requests that schemathesis derives from the OpenAPI document to the routes under /v1/app/ of
# a temporary server, and compares the responses with the document. tests/openapi has the settings.
#
#   scripts/suites/schemathesis.sh [--long] [FLAG…]    flags go to `schemathesis run`
#
# With ROVE_BIN, the directory of rove-server, it builds nothing.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh
. scripts/dev-server.sh

size=(--phases "examples,fuzzing" --max-examples 15)
if [ "${1:-}" = --long ]; then size=(--max-examples 100) && shift; fi
settings=$PWD/tests/openapi

pinned_python tests/openapi
# Without --app, the server has no [push], so no request can make it call an address.
start_server --log-level warn
APP_KEY=$(rove-server admin bot key create rides --scopes all)
export APP_KEY APP_URL=$url SCHEMATHESIS_HOOKS=$settings/hooks.py PYTHONDONTWRITEBYTECODE=1 PYTHONHASHSEED=1

# Its caches go to the working directory, where they would change the next run.
cd "$scratch"
"$venv/schemathesis" --config-file "$settings/schemathesis.toml" run "$url/openapi.json" --url "$url" \
    --include-path-regex '^/v1/app/' "${size[@]}" "$@"
