#!/usr/bin/env bash
# `scripts/bench/install.sh "UNIT…" PACKAGE:PROGRAM…` installs the other systems of a measurement
# from Debian's packages, if possible. A program shows whether its package is installed. The units
# are the services that the packages would start, at once or at boot.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh

read -ra units <<<"$1"
packages=("${@:2}")

present() {
    local package=${1%%:*} program=${1#*:}
    if [ -n "$program" ]; then
        [ -n "$(PATH="$PATH:/usr/sbin:/sbin" command -v "$program")" ]
    else
        dpkg-query --show --showformat '${Status}' "$package" 2>/dev/null | grep -q 'ok installed'
    fi
}

# Installs one package. Its service is masked before, so that it never starts.
install_package() {
    DEBIAN_FRONTEND=noninteractive apt-get install --yes --quiet=2 --no-install-recommends "$1" >/dev/null
}

install_missing() {
    local missing=() each unit policy=/usr/sbin/policy-rc.d
    for each in "${packages[@]}"; do present "$each" || missing+=("${each%%:*}"); done
    [ ${#missing[@]} -gt 0 ] || return 0
    if ! command -v apt-get >/dev/null || [ "$(id -u)" -ne 0 ]; then
        skipped "not installed: ${missing[*]}. Systems that need them are skipped. To install them, run this as root on Debian."
        return 0
    fi
    # A service that is already installed is not changed, and continues to run.
    for unit in "${units[@]}"; do
        if [ ! -e "/lib/systemd/system/$unit.service" ] && [ ! -e "/etc/systemd/system/$unit.service" ]; then
            mkdir -p /etc/systemd/system
            ln -s /dev/null "/etc/systemd/system/$unit.service"
            printf '     %s.service is masked; to undo this: systemctl unmask %s\n' "$unit" "$unit" >&2
        fi
    done
    # Forbids packages to start services, also without systemd, or if systemd has not read the masks
    # yet.
    if [ ! -e "$policy" ]; then
        printf '#!/bin/sh\nexit 101\n' >"$policy"
        chmod +x "$policy"
        # shellcheck disable=SC2064
        trap "rm -f '$policy'" EXIT
    fi
    step "package lists" apt-get update --quiet=2 || true
    for each in "${missing[@]}"; do
        step "install $each" install_package "$each" || skipped "$each cannot be installed: systems that need it are skipped"
    done
    if [ "$(cat "$policy" 2>/dev/null)" = $'#!/bin/sh\nexit 101' ]; then rm -f "$policy"; fi
    trap - EXIT
}

install_missing
