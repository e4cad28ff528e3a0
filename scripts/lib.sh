# Functions for the other scripts, which source this file from the root of the repository.
# shellcheck shell=bash

if [ -t 2 ] && [ -z "${NO_COLOR:-}" ]; then
    bold=$'\e[1m' green=$'\e[32m' red=$'\e[31m' dim=$'\e[2m' plain=$'\e[0m'
else
    bold="" green="" red="" dim="" plain=""
fi

# With huge pages, rustc is 5 % faster. Most kernels give them only to a program that asks.
if grep -qsF '[madvise]' /sys/kernel/mm/transparent_hugepage/enabled; then
    export MALLOC_CONF=${MALLOC_CONF:-thp:always,metadata_thp:always}
fi

# Prints cargo's target directory. It may be set in the environment or in a configuration file.
target_dir() {
    cargo metadata --no-deps --format-version 1 --quiet | sed -n 's/.*"target_directory":"\([^"]*\)".*/\1/p'
}

# Lets later debug builds optimise the cores and the dependencies; see Cargo.toml. Cargo keeps both
# kinds of build side by side.
optimise() { export CARGO_PROFILE_DEV_OPT_LEVEL=${CARGO_PROFILE_DEV_OPT_LEVEL:-1}; }

# Lets later builds omit the parts of SQLite that the store does not use, for the library in apps.
small_library() {
    local flags=(-USQLITE_ENABLE_{DBSTAT_VTAB,FTS3,FTS3_PARENTHESIS,RTREE,STAT4} -USQLITE_SOUNDEX
        -DSQLITE_OMIT_{DEPRECATED,JSON,LOAD_EXTENSION,SHARED_CACHE})
    export LIBSQLITE3_FLAGS=${flags[*]}
}

# Sets the oldest systems of Apple for the compilers and the linker, as in Package.swift.
apple_versions() { export IPHONEOS_DEPLOYMENT_TARGET=15.0 MACOSX_DEPLOYMENT_TARGET=12.0; }

# Prints the version of Rove.
version() { sed -n 's/^version = "\(.*\)"$/\1/p' Cargo.toml; }

# `prepare_server FLAG` builds what the server contains, side by side: RocksDB, and the web chat
# with this flag of scripts/web.sh.
prepare_server() {
    scripts/bootstrap.sh --compilers || return
    # A pipe carries no data here. Unlike a background job, both of its sides get an interrupt.
    # RocksDB has priority, because it may be one file, which cannot use a second core at the end.
    scripts/bootstrap.sh --quick >&2 | nice -n 5 scripts/web.sh --if-possible "$1"
}

# Builds the server and the terminal chat. Sets $bin to the directory with the programs.
build_programs() {
    scripts/programs.sh || return
    # shellcheck disable=SC2034
    bin="$(target_dir)/debug"
}

# Prints the directory with RocksDB and the optional tools.
cache_dir() { printf '%s\n' "${ROVE_CACHE_DIR:-${XDG_CACHE_HOME:-$HOME/.cache}/rove}"; }

# Adds the programs that scripts/tools.sh has put into the cache to PATH, after those of the system.
use_tools() {
    local tool
    for tool in {cargo-deny,cargo-machete,cargo-nextest,lychee,packaging-tools,{promtool,tinyproxy}/usr}/bin {haproxy,nginx}/usr/sbin; do
        tool=$(cache_dir)/$tool
        [[ :$PATH: == *":$tool:"* ]] || PATH=$PATH:$tool
    done
}

# Runs a command as root. It asks for no password, because CI cannot answer.
as_root() { if [ "$(id -u)" -eq 0 ]; then "$@"; else sudo -n "$@"; fi </dev/null; }

# Installs packages of Debian or Ubuntu.
apt_install() {
    local install=(env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "$@")
    command -v apt-get >/dev/null || return 1
    as_root "${install[@]}" 2>/dev/null || { as_root apt-get update -qq; as_root "${install[@]}"; }
}

# `from_conda NAME ARGUMENT…` installs packages of conda-forge in a directory of the cache.
from_conda() {
    local conda dir
    conda=$(command -v micromamba || command -v conda) || return 1
    dir=$(cache_dir)/$1
    shift
    "$conda" create -y -q -p "$dir" --override-channels -c conda-forge "$@" </dev/null >/dev/null 2>&1 && return
    rm -rf "$dir"
    return 1
}

# `need PROGRAM:PACKAGE…` installs the packages of missing programs, or fails with their names.
need() {
    local pair missing=()
    for pair in "$@"; do
        PATH=$PATH:/usr/sbin:/sbin type -P "${pair%:*}" >/dev/null || missing+=("${pair#*:}")
    done
    [ ${#missing[@]} -gt 0 ] || return 0
    printf 'installing %s\n' "${missing[*]}" >&2
    apt_install "${missing[@]}" >/dev/null && return
    printf 'Tools are missing. On Debian or Ubuntu, run as root: apt-get install %s\n' "${missing[*]}" >&2
    return 1
}

# Prints the oldest version of Rust that the workspace supports.
oldest_rust() { sed -n 's/^rust-version = "\(.*\)"$/\1/p' Cargo.toml; }
# Prints the directory with cargo and rustc of that version: that of scripts/tools.sh, or that of
# rustup. Fails if there is none.
oldest_rust_bin() {
    local rustc
    rustc="$(cache_dir)/rust-$(oldest_rust)/bin/rustc"
    [ -x "$rustc" ] || rustc=$(RUSTUP_AUTO_INSTALL=0 rustup which --toolchain "$(oldest_rust).0" rustc 2>/dev/null) || return 1
    dirname "$rustc"
}

# The Python environment that scripts/tools.sh creates, and its interpreter. Without it, `python`
# prints python3.
python_home() { printf '%s\n' "$(cache_dir)/python"; }
python() {
    local own
    own="$(python_home)/bin/python3"
    if [ -x "$own" ]; then printf '%s\n' "$own"; else command -v python3 || echo python3; fi
}

# Prints the directory of the Kotlin compiler: that of scripts/tools.sh, or that of the system.
# Fails if there is none.
kotlin_home() {
    local home found
    home="$(cache_dir)/kotlin/libexec/kotlin"
    if [ ! -e "$home/bin/kotlinc" ]; then
        found=$(command -v kotlinc) || return 1
        home=$(dirname "$(dirname "$(readlink -f "$found")")")
    fi
    [ -e "$home/lib/kotlinx-coroutines-core-jvm.jar" ] && printf '%s\n' "$home"
}
# Prints the path of JNA, with which Kotlin calls the library.
jna() { printf '%s\n' "${ROVE_JNA:-/usr/share/java/jna.jar}"; }
# Prints the path of the stubs of Android's API, and makes them if their generator has changed.
# Fails if scripts/tools.sh has not installed the list of the API.
android_stubs() {
    local folder jar
    folder=$(cache_dir)/android
    jar=$folder/stubs-$(cat scripts/android/{api,classfile,stubs}.py | cksum | cut -d ' ' -f 1).jar
    [ -e "$folder/api-29.txt" ] || return 1
    if [ ! -e "$jar" ]; then
        rm -f "$folder"/stubs-*.jar
        "$(python)" -B scripts/android/stubs.py "$folder/api-29.txt" "$jar.$$" || return 1
        mv "$jar.$$" "$jar"
    fi
    printf '%s\n' "$jar"
}

has_target() { [ -d "$(rustc --print sysroot)/lib/rustlib/$1" ]; }

has_node() { command -v npm >/dev/null && node -e 'process.exit(parseInt(process.versions.node) < 20 ? 1 : 0)'; }

# Succeeds if a tool for client-lib/web is missing, and prints how to get it.
web_tools_missing() {
    if ! has_node; then
        echo "install Node.js 20 or newer, with npm"
    elif ! has_target wasm32-unknown-unknown && ! rustup target add wasm32-unknown-unknown </dev/null >&2; then
        echo "rustup target add wasm32-unknown-unknown"
    else
        return 1
    fi
}

# Runs npm in client-lib/web. Its scripts find the wasm and the programs in cargo's directory.
web_npm() { CARGO_TARGET_DIR=$(target_dir) npm --prefix client-lib/web --silent "$@"; }

# Runs npm in apps/web.
chat_npm() { CARGO_TARGET_DIR=$(target_dir) npm --prefix apps/web --silent "$@"; }

# Runs npm in client-lib/react.
react_npm() { CARGO_TARGET_DIR=$(target_dir) npm --prefix client-lib/react --silent "$@"; }

# Installs the npm packages of the library and the web chat.
web_packages() { npm_packages client-lib/web apps/web; }

# `npm_packages FOLDER…` installs npm packages, unless they are newer than the lock file.
npm_packages() {
    local folder
    for folder; do
        (
            # An interrupted npm goes on for some seconds, and would damage the next installation.
            if command -v flock >/dev/null; then flock 9; fi
            [ ! "$folder/node_modules/.complete" -nt "$folder/package-lock.json" ] || exit 0
            step "npm packages" npm --prefix "$folder" ci --no-audit --no-fund --loglevel error || exit
            touch "$folder/node_modules/.complete"
        ) 9<"$folder/package.json" || return
    done
}

# Sets $host and $ports for a cluster on loopback. Node N has the ports ${ports}0N for clients and
# ${ports}1N for the cluster. They are below those that the system allocates.
# shellcheck disable=SC2034
cluster_addresses() {
    local sockets
    if [ "$(uname -s)" = Linux ]; then
        # All of 127.0.0.0/8 is loopback, so this run has an address of its own.
        host="127.$((1 + $$ / 65536 % 254)).$(($$ / 256 % 256)).$(($$ % 256))" ports=200
    else
        host=127.0.0.1 ports=$((200 + $$ % 100))
        sockets=$(netstat -an)
        while grep -qE "[.:]${ports}[01][1-4][[:space:]]" <<<"$sockets"; do ports=$((ports + 1)); done
    fi
}

minutes() { printf '%d min %02d s' $(($1 / 60)) $(($1 % 60)); }

# `step TITLE COMMAND…` runs a command, prints its result and duration, and returns its exit code.
step() {
    local title=$1 started status=0
    shift
    printf '%s==>%s %s %s(%s)%s\n' "$bold" "$plain" "$title" "$dim" "$*" "$plain" >&2
    started=$SECONDS
    "$@" || status=$?
    if [ "$status" -eq 0 ]; then
        printf '%s ok%s  %s, %d s\n' "$green" "$plain" "$title" $((SECONDS - started)) >&2
    else
        printf '%sFAILED%s %s, exit code %d after %d s\n' "$red" "$plain" "$title" "$status" $((SECONDS - started)) >&2
    fi
    return "$status"
}

# `side_by_side FIRST SECOND` runs two functions at once, and fails if either fails. The output of
# the second one comes last.
side_by_side() {
    local log status=0
    log=$(mktemp)
    # A pipe carries no data here. Unlike a background job, both of its sides get an interrupt.
    "$2" >"$log" 2>&1 | "$1" || status=$?
    cat "$log" && rm "$log"
    return "$status"
}

# `skipped "CHECK: REASON"` reports a check that did not run. After `collect_skips`, the report is
# kept for `print_skips`. Tests write to the same file, because test runners show them as passed.
skipped() {
    if [ -n "${ROVE_SKIPPED:-}" ]; then
        printf 'skipped  %s\n' "$*" >>"$ROVE_SKIPPED"
    else
        printf '%s -- %s %s\n' "$dim" "$plain" "$*" >&2
    fi
}

# Collects the skips of this script and its programs. At the exit they are passed to the calling
# script, if that collects them too.
collect_skips() {
    outer_skips=${ROVE_SKIPPED:-/dev/null}
    ROVE_SKIPPED=$(mktemp "${TMPDIR:-/tmp}/rove-skipped.XXXXXX")
    export ROVE_SKIPPED
    trap 'cat "$ROVE_SKIPPED" >>"$outer_skips"; rm -f "$ROVE_SKIPPED"' EXIT
}

# Prints each reason for a skip once, with the first checks that it concerns.
print_skips() {
    LC_ALL=C sort -u "$ROVE_SKIPPED" | awk '
        {
            sub(/^skipped +/, "")
            at = index($0, ": ")
            why = at ? substr($0, at + 2) : "no reason given"
            if (!count[why]++) order[++reasons] = why
            if (count[why] <= 3) checks[why] = checks[why] "\n    " (at ? substr($0, 1, at - 1) : $0)
        }
        END {
            for (i = 1; i <= reasons; i++) {
                why = order[i]
                printf "%sskipped: %s%s\n", i == 1 ? "\n" : "", why, checks[why]
                if (count[why] > 3) printf "    and %d more\n", count[why] - 3
            }
        }' >&2
}

# `conclude WHAT DETAILS [FAILED…]` prints the skips and the result. Fails if anything has failed.
conclude() {
    local what=$1 details=$2
    shift 2
    print_skips
    if [ $# -gt 0 ]; then
        printf '\n%sFAILED%s  %s\n' "$red" "$plain" "$(IFS=, && printf '%s' "$*")" >&2
        return 1
    fi
    [ ! -s "$ROVE_SKIPPED" ] || what+=", except the skipped ones"
    printf '\n%sPASSED%s  %s: %s\n' "$green" "$plain" "$what" "$details" >&2
}
