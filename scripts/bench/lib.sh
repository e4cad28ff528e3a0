# Selects the programs of a measurement. Source it after scripts/lib.sh.
# shellcheck shell=bash

# `build_for_bench TARGET…` builds the server and these targets of cargo, unless BENCH_BIN has them.
build_for_bench() {
    [ -z "${BENCH_BIN:-}" ] || return 0
    local server=(--bin rove-server)
    if [ -n "${BENCH_TUNED:-}" ]; then
        scripts/tuned.sh
        server=(--bin rove-bench)
    fi
    scripts/bootstrap.sh
    cargo build --release --locked --workspace "${server[@]}" "$@"
}

# Prints the directory with the programs. The tools look for the server beside themselves, so they
# get links beside the tuned one.
bench_bin() {
    local target tool
    target=$(target_dir)
    if [ -n "${BENCH_BIN:-}" ] || [ -z "${BENCH_TUNED:-}" ]; then
        printf '%s\n' "${BENCH_BIN:-$target/release}"
        return
    fi
    mkdir -p "$target/tuned/examples"
    for tool in rove-{bench,device,start} peers examples/count-rows; do
        [ ! -e "$target/release/$tool" ] || ln -f "$target/release/$tool" "$target/tuned/$tool"
    done
    printf '%s\n' "$target/tuned"
}
