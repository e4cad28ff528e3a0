#!/usr/bin/env bash
# `scripts/rocksdb.sh DIRECTORY optimised|quick` builds RocksDB as a static library, librocksdb.a,
# in an empty directory. scripts/bootstrap.sh calls it.
#
# The compiler needs most of its time for the headers, which all source files share. So this script
# combines the sources into a few large files, which is four times as fast. RocksDB itself tests
# such a build. If it fails, cargo builds the library file by file.
#
# CXX, AR, CXXFLAGS  as usual
# ROCKSDB_CPU        compiler options for the processor, such as -march=x86-64-v2
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh

say() { printf 'bootstrap: %s\n' "$*" >&2; }

# Prints the memory for the compilers. macOS reports no such figure, so half of it counts.
free_mib() {
    if [ -r /proc/meminfo ]; then
        awk '/^MemAvailable:/ { print int($2 / 1024) }' /proc/meminfo
    else
        echo $(($(sysctl -n hw.memsize 2>/dev/null || echo 0) / 2 / 1024 / 1024))
    fi
}

# Clang needs half the time and memory of GCC. It may lack a C++ library that it can use.
has_clang() { printf '#include <chrono>\n' | clang++ -std=c++20 -fsyntax-only -x c++ - 2>/dev/null; }

out=$1 compiler=${CXX:-c++} cores=$(getconf _NPROCESSORS_ONLN) free_mib=$(free_mib)
# The number of files, and the largest memory of one compiler.
units=16 unit_mib=1400
case $2 in
    optimised) level=-O3 ;;
    quick)
        level=-O0 whole_mib=4500
        if [ -z "${CXX:-}" ] && has_clang; then compiler=clang++ whole_mib=2000; fi
        # Without optimisation the headers weigh even more, so one file is the least work. Rust
        # compiles on the second core meanwhile, in 1,500 MiB.
        if [ "$cores" -le 2 ] && [ "$free_mib" -ge $((whole_mib + 1500)) ]; then
            units=1 unit_mib=$whole_mib
        elif [ "$free_mib" -ge 3800 ]; then
            units=$((cores < 3 || cores > 6 ? 6 : cores - 1)) unit_mib=$((units < 6 ? whole_mib * 2 / 3 : 1900))
        fi
        ;;
esac

# `watched TOTAL DIRECTORY COMMAND…` runs a command and prints its progress: the number of object
# files in DIRECTORY.
watched() {
    local total=$1 objects=$2 started=$SECONDS next=$((SECONDS + 30)) pid count took left
    shift 2
    # In a separate process group, so that the compilers can be ended with it.
    set -m
    "$@" </dev/null >"$out/log" 2>&1 &
    pid=$!
    set +m
    # shellcheck disable=SC2064 # The present value of $pid is correct.
    trap "kill -- -$pid 2>/dev/null || true" EXIT
    while kill -0 "$pid" 2>/dev/null; do
        sleep 1
        [ "$SECONDS" -ge "$next" ] || continue
        next=$((SECONDS + 30))
        took=$((SECONDS - started))
        count=$(find "$objects" -name '*.o' 2>/dev/null | wc -l)
        left=""
        # No estimate after the first few files, because it would be wrong.
        if [ "$count" -gt 2 ] && [ "$count" -lt "$total" ]; then
            left=", about $(((total - count) * took / count / 60 + 1)) min to go"
        fi
        # One large file has no progress to show.
        if [ "$total" -le 2 ]; then
            say "RocksDB: still compiling after $(minutes "$took")"
        else
            say "RocksDB: $((count)) of $total files after $(minutes "$took")$left"
        fi
    done
    trap - EXIT
    wait "$pid"
}

# Prints the directory into which cargo has fetched the sources of a package.
sources() {
    cargo metadata --locked --format-version 1 --quiet --filter-platform "$(rustc --print host-tuple)" |
        grep -o "\"manifest_path\":\"[^\"]*/$1-[0-9][^\"]*/Cargo.toml\"" | head -n 1 | sed 's/.*:"\(.*\)\/Cargo.toml"/\1/'
}

# Writes $units files of about equal size that include all sources in their order.
write_units() {
    local crate=$1
    (cd "$crate/rocksdb" && grep -v '^util/build_version.cc$' ../rocksdb_lib_sources.txt | xargs wc -c) |
        awk -v units="$units" -v root="$crate/rocksdb" -v out="$out" '
            $2 == "total" { next }
            { size[++files] = $1; name[files] = $2; total += $1 }
            END {
                for (i = 1; i <= files; i++) {
                    unit = int((before + size[i] / 2) * units / total)
                    before += size[i]
                    printf "#include \"%s/%s\"\n", root, name[i] > sprintf("%s/unit-%02d.cc", out, unit)
                }
            }'
    cp "$crate/build_version.cc" "$out/"
}

# Prints the compiler options of librocksdb-sys (from its build.rs).
options() {
    local crate=$1
    printf '%s\n' "$level" -std=c++20 -include cstdint -fPIC -ffunction-sections -fdata-sections -w \
        "-I$crate" "-I$crate/rocksdb" "-I$crate/rocksdb/include" "-I$(sources lz4-sys)/liblz4/lib" \
        -DLZ4=1 -DNDEBUG=1 -DHAVE_ALIGNED_NEW -DHAVE_UINT128_EXTENSION -DROCKSDB_PLATFORM_POSIX -DROCKSDB_LIB_IO_POSIX
    case $(uname -s) in
        Linux)
            printf '%s\n' -DOS_LINUX -DROCKSDB_SCHED_GETCPU_PRESENT -DROCKSDB_AUXV_GETAUXVAL_PRESENT \
                -DROCKSDB_FALLOCATE_PRESENT -DROCKSDB_RANGESYNC_PRESENT
            ;;
        # A plain fsync does not survive a power failure there.
        Darwin) printf '%s\n' -DOS_MACOSX -DHAVE_FULLFSYNC ;;
        *) return 1 ;;
    esac
}

# Prints the number of parallel compilers: limited by the cores and by the free memory.
jobs() { echo $((free_mib / unit_mib < cores ? free_mib / unit_mib : cores)); }

# `compile_all JOBS COMMAND…` compiles all sources in the directory.
compile_all() {
    # Huge pages, as for rustc in lib.sh.
    export GLIBC_TUNABLES=${GLIBC_TUNABLES:-glibc.malloc.hugetlb=1}
    # With exit code 255, xargs starts no more compilers. Apple's xargs limits an argument with -I
    # to 255 bytes.
    # shellcheck disable=SC2016
    (cd "$out" && printf '%s\n' ./*.cc | xargs -P "$1" -n 1 sh -c '"$@" || exit 255' sh "${@:2}" -c)
}

in_units() {
    local crate flags flag command=() at_once
    at_once=$(jobs)
    [ "$at_once" -gt 0 ] || { say "less than $unit_mib MiB of memory are free"; return 1; }
    crate=$(sources librocksdb-sys)
    [ -n "$crate" ] || return 1
    write_units "$crate" || return 1
    flags=$(options "$crate") || return 1
    while read -r flag; do command+=("$flag"); done <<<"$flags"
    say "building RocksDB, once per machine"
    # shellcheck disable=SC2086 # These variables may have several words.
    watched $((units + 1)) "$out" compile_all "$at_once" $compiler "${command[@]}" ${ROCKSDB_CPU:-} ${CXXFLAGS:-} || return 1
    "${AR:-ar}" crs "$out/librocksdb.a" "$out"/*.o
}

file_by_file() {
    local target="$out/target" sync=""
    [ "$(uname -s)" != Darwin ] || sync=-DHAVE_FULLFSYNC
    say "building RocksDB file by file, which is much slower, once per machine"
    # Without debug information, which would make the library ten times larger and linking slower.
    watched 345 "$target/release/build" \
        env -u ROCKSDB_LIB_DIR -u ROCKSDB_STATIC -u CARGO_BUILD_TARGET CARGO_TARGET_DIR="$target" \
        CXXFLAGS="$sync ${ROCKSDB_CPU:-} ${CXXFLAGS:-}" CARGO_PROFILE_RELEASE_DEBUG=false \
        cargo build --release --locked -p librocksdb-sys || return 1
    find "$target/release/build" -path '*librocksdb-sys-*/out/librocksdb.a' -exec cp {} "$out/" \;
}

# RocksDB may need a newer Clang than the installed one.
with_default_compiler() {
    [ "$compiler" != "${CXX:-c++}" ] || return 1
    say "$compiler cannot build RocksDB; trying c++"
    compiler=c++ units=16 unit_mib=1400
    rm -rf "${out:?}"/*
    in_units
}

if ! in_units && ! with_default_compiler; then
    [ ! -s "$out/log" ] || { grep -m 3 -iE 'error|killed' "$out/log" >&2 || tail -n 3 "$out/log" >&2; }
    say "the build in $units large files failed"
    rm -rf "${out:?}"/*
    file_by_file || { tail -n 40 "$out/log" >&2; say "the build of RocksDB failed; see $out/log"; exit 1; }
fi
[ -s "$out/librocksdb.a" ] || { say "the build did not create librocksdb.a; see $out/log"; exit 1; }
find "$out" -mindepth 1 -maxdepth 1 ! -name librocksdb.a -exec rm -rf {} +
