#!/usr/bin/env bash
# Runs a command with only the programs that the README asks for: Rust, a C++ compiler, make,
# Node.js, and the utilities of every Unix. Python, curl, nextest and all other optional tools are
# out of reach.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh

required=(cargo rustc rustdoc rustup cc c++ gcc g++ clang++ ar as ld make node npm)
utilities=(awk basename bash cat chmod cp cut date diff dirname env find flock getconf grep head id kill ldconfig ln
    ls mkdir mktemp mv nice paste ps readlink rm sed seq sh sleep sort tail touch tr uname wc xargs)

# The same path for each run, because some build scripts run again if PATH changes.
bin=$(cache_dir)/newcomer
rm -rf "$bin"
mkdir -p "$bin"
for program in "${required[@]}" "${utilities[@]}"; do
    if path=$(type -P "$program"); then ln -s "$path" "$bin/$program"; fi
done
exec env -u ROVE_IRC_LOGS -u ROVE_PYTHON PATH="$bin" "$@"
