#!/usr/bin/env bash
# Installs what the build needs, besides Rust and a C++ compiler:
#   1. libclang, which generates the RocksDB bindings;
#   2. RocksDB as a static library, built once per machine in a cache outside the repository;
#   3. .cargo/config.toml (not tracked), so that a plain `cargo build` finds this library.
# If everything exists already, it takes a fraction of a second.
#
# With --compilers, it ends after the first step.
#
# With --quick, a RocksDB without optimisation is enough. It builds in a quarter of the time, and
# serves the demos and the tests. If the optimised library exists, it is always used. Otherwise
# --quick prefers an installed shared library of the right version.
#
# ROVE_CACHE_DIR       the cache (default: ${XDG_CACHE_HOME:-~/.cache}/rove)
# ROCKSDB_LIB_DIR      a directory with another librocksdb.a, or for --quick a shared library
# ROCKSDB_FROM_SOURCE  if set, no installed library is searched
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh

say() { printf 'bootstrap: %s\n' "$*" >&2; }
fail() {
    local line
    for line in "$@"; do say "$line"; done
    exit 1
}

# --- Rust and a C++ compiler ---

if ! command -v cargo >/dev/null || ! command -v rustc >/dev/null; then
    fail "cargo is missing. Install Rust (1.91 or newer) from https://rustup.rs, open a new shell and run this again."
fi

have_one_of() {
    local program
    for program in "$@"; do
        command -v "$program" >/dev/null && return 0
    done
    return 1
}
# CC and CXX may contain a launcher and options. The first word must be a program.
if ! have_one_of ${CC:+"${CC%% *}"} cc gcc clang || ! have_one_of ${CXX:+"${CXX%% *}"} c++ g++ clang++; then
    fail "a C or C++ compiler is missing. Install one and run this again:" \
        "  Debian, Ubuntu: apt-get install g++    Fedora: dnf install gcc-c++    Arch: pacman -S gcc" \
        "  Alpine: apk add g++    macOS: xcode-select --install"
fi

# --- libclang ---

any_file() { compgen -G "$1" >/dev/null; }

# Apple's command line tools and Xcode each contain the library and its headers.
have_apples_clang() {
    local tools
    tools=$(xcode-select --print-path 2>/dev/null) || return 1
    [ -e "$tools/usr/lib/libclang.dylib" ] || any_file "$tools/Toolchains/*/usr/lib/libclang.dylib"
}

have_libclang() {
    [ -n "${LIBCLANG_PATH:-}" ] && return 0
    have_apples_clang && return 0
    any_file '/usr/lib/llvm-*/lib/libclang*.so*' || any_file '/usr/lib/*/libclang*.so*' ||
        any_file '/usr/lib64/libclang*.so*' || any_file '/usr/lib/libclang*.so*' ||
        ldconfig -p 2>/dev/null | grep -q 'libclang[-.0-9]*\.so'
}

# Some packages, such as graphics drivers, install the library without the headers that the bindings
# need.
have_clang_headers() {
    [ -n "${LIBCLANG_PATH:-}" ] && return 0
    have_apples_clang && return 0
    any_file '/usr/lib/llvm-*/lib/clang/*/include/stddef.h' || any_file '/usr/lib*/clang/*/include/stddef.h' ||
        any_file '/usr/lib*/llvm*/lib/clang/*/include/stddef.h'
}

install_libclang() {
    as_root true 2>/dev/null || return 1
    if command -v apt-get >/dev/null; then
        say "installing clang and libclang-dev with apt-get"
        apt_install clang libclang-dev >/dev/null
    elif command -v dnf >/dev/null; then
        say "installing clang-devel with dnf"
        as_root dnf install -y -q clang-devel >&2
    elif command -v pacman >/dev/null; then
        say "installing clang with pacman"
        as_root pacman -Sy --noconfirm clang >&2
    elif command -v apk >/dev/null; then
        say "installing clang-dev with apk"
        as_root apk add --quiet clang-dev >&2
    else
        return 1
    fi
}

if ! { have_libclang && have_clang_headers; } && ! install_libclang; then
    if have_libclang; then
        say "libclang is installed, but its headers were not found. If the build of the bindings fails, install:"
    else
        say "libclang is missing and could not be installed automatically. Install it and run this again:"
    fi
    say "  Debian, Ubuntu: apt-get install clang libclang-dev    Fedora: dnf install clang-devel"
    say "  Arch: pacman -S clang    Alpine: apk add clang-dev    macOS: xcode-select --install"
    have_libclang || exit 1
fi

[ "${1:-}" != --compilers ] || exit 0

# --- RocksDB ---

cache=$(cache_dir)
# The path must be absolute, because cargo reads it from any directory.
case $cache in /*) ;; *) cache=$PWD/$cache ;; esac
# The processor computes the checksums of the log and the state: SSE4.2 and PCLMUL, in x86-64 since
# 2010.
triple=$(rustc -vV | sed -n 's/^host: //p')
cpu=any ROCKSDB_CPU=""
if [[ $triple == x86_64-* ]] && { [ ! -r /proc/cpuinfo ] || grep -qw pclmulqdq /proc/cpuinfo; }; then
    cpu=x86-64-v2 ROCKSDB_CPU="-march=x86-64-v2 -mpclmul"
fi
# The path contains everything that the library depends on, so a new version does not replace the
# old one.
version=$(sed -n '/^name = "librocksdb-sys"$/{n;s/^version = "\(.*\)"$/\1/p;}' Cargo.lock)
[ -n "$version" ] || fail "Cargo.lock does not contain librocksdb-sys. Restore the file with: git checkout Cargo.lock"
lib_dir="$cache/rocksdb-$version-lz4-$cpu-$triple"
kind=optimised
if [ "${1:-}" = --quick ] && [ ! -s "$lib_dir/librocksdb.a" ]; then
    # server/build.rs knows this suffix.
    kind=quick lib_dir=$lib_dir-quick
fi

config=.cargo/config.toml
marker='# Written by scripts/bootstrap.sh.'
config_is_ours() { [ ! -e "$config" ] || [ "$(head -n 1 "$config")" = "$marker" ]; }

build_rocksdb() {
    local started=$SECONDS
    # With an older generated file, cargo would link the library in it instead of building one.
    config_is_ours && rm -f "$config"
    rm -rf "$lib_dir.new"
    mkdir -p "$lib_dir.new"
    ROCKSDB_CPU=$ROCKSDB_CPU scripts/rocksdb.sh "$lib_dir.new" "$kind"
    # The last step is a rename, so that an interrupted build never looks complete.
    rm -rf "$lib_dir"
    mv "$lib_dir.new" "$lib_dir"
    say "RocksDB is ready in $lib_dir after $(minutes $((SECONDS - started)))"
}

# If two builds start at once, for instance in two clones, only one builds RocksDB and the other
# waits.
lock_cache() {
    local lock="$cache/rocksdb.lock.d" owner told=""
    if command -v flock >/dev/null; then
        # The compilers inherit the lock. If this script is killed, the next one waits for them and
        # uses their result.
        exec 9>"$cache/rocksdb.lock"
        flock -n 9 || { say "another process is building RocksDB; waiting for it"; flock 9; }
        return
    fi
    # Only one process can create the directory. It contains the process id, to detect whether the
    # process still runs.
    while ! mkdir "$lock" 2>/dev/null; do
        owner=$(cat "$lock/pid" 2>/dev/null || true)
        if [ -n "$owner" ] && ! kill -0 "$owner" 2>/dev/null; then
            rm -rf "$lock"
            continue
        fi
        [ -n "$told" ] || say "another process is building RocksDB; waiting for it ($lock)"
        told=yes
        sleep 2
    done
    printf '%s\n' "$$" >"$lock/pid"
}
unlock_cache() { rm -rf "$cache/rocksdb.lock.d"; }

# Prints the directory of a shared library to use. Only debug programs may depend on one, because
# the others are copied to machines without it.
shared_library() {
    if [ -n "${ROCKSDB_LIB_DIR:-}" ]; then
        [ ! -s "$ROCKSDB_LIB_DIR/librocksdb.a" ] && scripts/rocksdb-installed.sh "${version#*+}" "$ROCKSDB_LIB_DIR"
    else
        [ "$kind" = quick ] && [ -z "${ROCKSDB_FROM_SOURCE:-}" ] && config_is_ours &&
            scripts/rocksdb-installed.sh "${version#*+}"
    fi
}

own_library=no linking=static
if [ "${1:-}" = --quick ] && [ -z "${ROCKSDB_STATIC+set}" ] && installed=$(shared_library); then
    say "using the installed RocksDB ${version#*+} in $installed"
    lib_dir=$installed linking=shared
elif [ -n "${ROCKSDB_LIB_DIR:-}" ] && [ "$ROCKSDB_LIB_DIR" != "$lib_dir" ]; then
    own_library=yes
    say "using the RocksDB library in ROCKSDB_LIB_DIR=$ROCKSDB_LIB_DIR"
    lib_dir=$ROCKSDB_LIB_DIR
fi

# Escapes backslashes and quotes for a TOML string.
quoted=${lib_dir//\\/\\\\}
quoted=${quoted//\"/\\\"}
lines=$(printf '[env]\nROCKSDB_LIB_DIR = "%s"' "$quoted")
[ "$linking" = shared ] || lines+=$'\nROCKSDB_STATIC = "1"'
if ! config_is_ours && ! grep -qF "ROCKSDB_LIB_DIR = \"$quoted\"" "$config"; then
    say "$config was not written by this script and is not changed. Add these lines for RocksDB:"
    printf '%s\n' "$lines" >&2
    exit 1
fi

if [ "$linking" = static ] && [ ! -s "$lib_dir/librocksdb.a" ]; then
    [ "$own_library" = no ] || fail "there is no librocksdb.a in ROCKSDB_LIB_DIR=$lib_dir" \
        "The demos and the tests also take the shared library ${version#*+}. Unset the variable to build RocksDB."
    mkdir -p "$cache"
    lock_cache
    [ -s "$lib_dir/librocksdb.a" ] || build_rocksdb
    unlock_cache
fi

if config_is_ours; then
    wanted=$(printf '%s\n%s' "$marker" "$lines")
    mkdir -p .cargo
    if [ "$(cat "$config" 2>/dev/null)" != "$wanted" ]; then
        printf '%s\n' "$wanted" >"$config.new"
        mv "$config.new" "$config"
    fi
fi
