#!/usr/bin/env bash
# Builds the npm package rove-react in client-lib/react/dist. Run scripts/web.sh first, whose
# declarations it needs. `make run` and `make test` do not use this package.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh

if [ ! -d client-lib/web/dist/types ]; then
    echo "rove-react needs the package rove-client; build it first with scripts/web.sh" >&2 && exit 1
fi
npm_packages client-lib/react
step "React package" react_npm run build
