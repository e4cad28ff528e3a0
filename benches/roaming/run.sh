#!/usr/bin/env bash
# Measures Rove and other systems on an emulated mobile link; see README.md and --help. Builds
# optimised programs, unless --bin-dir names others. BENCH_DIR is the directory for data and results
# (default: in cargo's target directory).
set -euo pipefail
caller=$PWD
cd "$(dirname "$0")/../.."
. scripts/lib.sh
. scripts/bench/lib.sh

here=$PWD/benches/roaming
measures=yes builds=yes
for argument in "$@"; do
    case $argument in
    -h | --help | --list | --merge | --merge=*) measures="" builds="" ;;
    --bin-dir | --bin-dir=*) builds="" ;;
    esac
done

if ! "$(python)" -c 'import sys; sys.exit(sys.version_info < (3, 10))' 2>/dev/null; then
    echo "error: install Python 3.10 or newer" >&2
    exit 1
fi

target=$(target_dir)
# Paths in the arguments are relative to the caller's directory.
benchmark() {
    bin=$(bench_bin)
    cd "$caller"
    exec "$(python)" -B "$here/main.py" --bin-dir "$bin" --out "${BENCH_DIR:-$target/bench-roaming}" "$@"
}

if [ -n "$measures" ] && command -v npm >/dev/null && [ ! "$here/node_modules/.package-lock.json" -nt "$here/package-lock.json" ]; then
    step "npm packages" npm --prefix "$here" ci --no-audit --no-fund --loglevel error
fi

if [ -n "$builds" ]; then
    # Reports wrong arguments and missing tools before the long build.
    (benchmark --check "$@")
    scripts/web.sh --if-possible
    build_for_bench --bin rove-device
fi
benchmark "$@"
