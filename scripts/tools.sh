#!/usr/bin/env bash
# Installs optional tools. Without them, `make verify` and `make test` skip some checks.
#
#   apt-get (as root, or with sudo without a password): shellcheck, promtool, two browsers,
#     iproute2, nftables, Java and JNA
#   cargo: cargo-deny
#   pip, in a Python environment in the cache: aioquic for an independent client, parsers,
#     OpenStack Swift as an S3 server
#   micromamba, if it is installed: the Kotlin compiler, in the cache
#   rustup: Rust for browsers and phones
#
# Tools that cannot be installed are listed. This is not an error.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh

sudo=()
[ "$(id -u)" -eq 0 ] || sudo=(sudo -n)

# `package NAME PROGRAM` installs a package of the distribution, unless the program exists.
package() {
    type -P "$2" >/dev/null && return
    command -v apt-get >/dev/null || return 1
    install "$1" || { "${sudo[@]}" apt-get update -qq </dev/null >/dev/null 2>&1 && install "$1"; }
}
install() {
    # RUNLEVEL=1: the package must not start a service.
    "${sudo[@]}" env DEBIAN_FRONTEND=noninteractive RUNLEVEL=1 apt-get install -y -qq --no-install-recommends "$1" \
        </dev/null >/dev/null 2>&1
}

deny() {
    cargo deny --version >/dev/null 2>&1 || cargo install --locked --quiet cargo-deny </dev/null >/dev/null 2>&1
}

aioquic() {
    python3 -c 'import aioquic' 2>/dev/null && return
    "$(python)" -c 'import aioquic' 2>/dev/null && return
    { python3 -m venv "$(python_home)" && "$(python)" -m pip install --quiet aioquic; } </dev/null >/dev/null 2>&1 && return
    # The tests would use an incomplete environment.
    rm -rf "$(python_home)"
    return 1
}

# Java is a package of the distribution, and the compiler comes from conda-forge. kotlin_home points
# to the compiler itself, because the launcher of that package needs an activated environment.
kotlin() {
    package default-jdk-headless jar || return 1
    [ -e "$(jna)" ] || package libjna-java jna || return 1
    kotlin_home >/dev/null && return
    command -v micromamba >/dev/null || return 1
    micromamba create -y -q -p "${ROVE_CACHE_DIR:-${XDG_CACHE_HOME:-$HOME/.cache}/rove}/kotlin" -c conda-forge kotlin \
        </dev/null >/dev/null 2>&1
}

# The platforms for which `make verify` checks the client library: browsers and phones.
targets() {
    rustup target add wasm32-unknown-unknown aarch64-linux-android aarch64-apple-ios </dev/null >/dev/null 2>&1
}

# For scripts/parse.py. Grammars of other versions may report errors in valid code. The environment
# includes the modules of the system, because the tests use its Python too.
parsers() {
    "$(python)" -c 'import tree_sitter, tree_sitter_kotlin, tree_sitter_swift' 2>/dev/null && return
    if [ ! -x "$(python_home)/bin/python3" ]; then
        python3 -m venv --system-site-packages "$(python_home)" </dev/null >/dev/null 2>&1 || { rm -rf "$(python_home)" && return 1; }
    fi
    "$(python)" -m pip install --quiet tree-sitter==0.27.0 tree-sitter-kotlin==1.1.0 tree-sitter-swift==0.7.4 </dev/null >/dev/null 2>&1
}

# A real S3 server, for the tests of the object store.
swift() {
    "$(python)" -c 'import swift' 2>/dev/null && return
    [ -x "$(python_home)/bin/python3" ] && "$(python)" -m pip install --quiet swift==2.38.3 </dev/null >/dev/null 2>&1
}

get() {
    local name=$1
    shift
    step "$name" "$@" || skipped "$name: could not be installed"
}

# The name must not be firefox, because `command -v` would find this function.
browser() {
    command -v firefox >/dev/null || package firefox-esr firefox-esr
}

get "shellcheck" package shellcheck shellcheck
get "promtool" package prometheus promtool
get "firefox" browser
get "chromium" package chromium chromium
get "iproute2" package iproute2 ip
get "nftables" package nftables nft
get "aioquic" aioquic
get "parsers of Swift and Kotlin" parsers
get "OpenStack Swift" swift
get "cargo-deny" deny
get "Kotlin" kotlin
get "Rust for browsers and phones" targets
