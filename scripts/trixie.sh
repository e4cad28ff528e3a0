# Functions for tools of Debian 13 that older systems lack. Source this file after lib.sh.
#
# The packages are unpacked into a folder, and not installed in the system. They need that release's
# C library, so a command runs in a private mount namespace in which the folder is /usr. Other
# processes see no change.
# shellcheck shell=bash

# Other users than root need a user namespace to mount.
namespace=(unshare --mount --propagation private)
[ "$(id -u)" -eq 0 ] || namespace+=(--map-root-user)

# `trixie_enter FOLDER COMMAND…` replaces this process by the command, with FOLDER/usr as /usr.
trixie_enter() {
    # shellcheck disable=SC2016
    exec "${namespace[@]}" sh -c 'mount -n --bind "$0/usr" /usr && PATH=/usr/bin LC_ALL=C.UTF-8 exec "$@"' "$@"
}

# Prints the address of Debian's archive in the sources of apt.
debian_mirror() {
    # shellcheck disable=SC2016
    apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p
}

# Succeeds if this machine cannot use the packages, and prints why.
trixie_obstacle() {
    if [[ ! -x /usr/bin/apt-get || ! -L /lib ]]; then
        echo "this is not Debian 12 or newer"
    elif ! "${namespace[@]}" true; then
        echo "this user cannot create a mount namespace"
    elif [[ -z $(debian_mirror) || ! -e /usr/share/keyrings/debian-archive-keyring.gpg ]]; then
        echo "apt has no source of Debian; run apt-get update"
    else
        return 1
    fi
}

# `debian_apt SUITE FOLDER ARGUMENT…` runs apt-get for a suite of Debian, with lists that the system
# does not share.
debian_apt() {
    mkdir -p "$2/lists/partial" "$2/archives/partial"
    : >"$2/status"
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $(debian_mirror) $1 main" >"$2/sources.list"
    apt-get -qq -o "Dir::Etc::SourceList=$2/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::Cache=$2" \
        -o "Dir::State=$2" -o "Dir::State::Status=$2/status" -o Acquire::Languages=none \
        -o Acquire::Retries=3 -o "APT::Sandbox::User=$(id -un)" "${@:3}"
}

# `trixie_download FOLDER PACKAGE…` downloads packages and their dependencies.
trixie_download() {
    debian_apt trixie "$1" update
    debian_apt trixie "$1" install --download-only --no-install-recommends --yes "${@:2}" dash coreutils
}

# `trixie_install FOLDER FINISH PACKAGE…` unpacks packages, unless the folder exists. It omits the
# patterns of the array `unused`. The function FINISH then gets the new folder, and may still fail.
trixie_install() (
    local partial=$1.partial package
    mkdir -p "$(dirname "$1")"
    exec 9>"$1.lock"
    flock 9
    [ ! -d "$1" ] || exit 0
    # The folder gets its name last, so that an interrupted installation does not count.
    rm -rf "$partial"
    # shellcheck disable=SC2064
    trap "rm -rf ${partial@Q}" EXIT
    echo "downloading ${*:3}" >&2
    trixie_download "$partial/apt" "${@:3}" </dev/null
    echo "unpacking ${*:3}" >&2
    for package in "$partial"/apt/archives/*.deb; do
        # shellcheck disable=SC2154
        dpkg-deb --fsys-tarfile "$package" |
            tar -x -C "$partial" --exclude='*/share/'{doc,locale,man} "${unused[@]/#/--exclude=}"
    done
    rm -rf "$partial/apt"
    ("$2" "$partial")
    mv "$partial" "$1"
)
