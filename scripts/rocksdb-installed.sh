#!/usr/bin/env bash
# `scripts/rocksdb-installed.sh VERSION [DIRECTORY…]` prints the first directory with a working
# shared RocksDB of exactly this version, or fails. Without directories, it searches the active
# conda environment, pkg-config's answer, Homebrew and the system.
#
# The version must be exact, because the bindings are generated from the headers of that version.
set -euo pipefail

say() { printf 'bootstrap: %s\n' "$*" >&2; }

version=$1
shift
if [ $# -eq 0 ]; then
    set -- "${CONDA_PREFIX:+$CONDA_PREFIX/lib}" "$(pkg-config --variable=libdir rocksdb 2>/dev/null || true)" \
        /opt/homebrew/lib /usr/local/lib /usr/local/lib64 "/usr/lib/$(uname -m)-linux-gnu" /usr/lib64 /usr/lib
fi
case $(uname -s) in
    Darwin) linked=librocksdb.dylib wanted=librocksdb.$version.dylib ;;
    *) linked=librocksdb.so wanted=librocksdb.so.$version ;;
esac

scratch=$(mktemp -d "${TMPDIR:-/tmp}/rove-rocksdb.XXXXXX")
trap 'rm -rf "$scratch"' EXIT

# Links and runs a program that opens a database with LZ4, as the server does.
works() {
    # shellcheck disable=SC2086 # CC may have several words.
    ${CC:-cc} -x c - -o "$scratch/probe" "-L$1" "-Wl,-rpath,$1" -lrocksdb <<'EOF' && "$scratch/probe" "$scratch/db"
#include <stdio.h>
void *rocksdb_options_create(void), *rocksdb_open(void *, const char *, char **), rocksdb_close(void *);
void rocksdb_options_set_create_if_missing(void *, unsigned char), rocksdb_options_set_compression(void *, int);
enum { LZ4 = 4 };
int main(int count, char **arguments) {
    char *error = NULL;
    void *options = rocksdb_options_create();
    rocksdb_options_set_create_if_missing(options, 1);
    rocksdb_options_set_compression(options, LZ4);
    void *db = rocksdb_open(options, arguments[1], &error);
    if (error) puts(error); else rocksdb_close(db);
    return error != NULL;
}
EOF
}

for dir; do
    [[ -n $dir && -e $dir/$linked ]] || continue
    dir=$(cd "$dir" && pwd)
    if [ ! "$dir/$linked" -ef "$dir/$wanted" ]; then
        say "the RocksDB in $dir is not version $version, so it is not used"
    elif ! works "$dir" >"$scratch/log" 2>&1; then
        say "the RocksDB in $dir does not work, so it is not used: $(head -n 1 "$scratch/log")"
    else
        printf '%s\n' "$dir"
        exit
    fi
done
exit 1
