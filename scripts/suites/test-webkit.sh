#!/usr/bin/env bash
# Drives the web chat in WebKitGTK, which has the engine of Safari. It needs Linux. With apt-get,
# and root or sudo without a password, it installs the browser.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh

need WebKitWebDriver:webkit2gtk-driver xvfb-run:xvfb xauth:xauth dbus-launch:dbus-x11
scripts/web.sh
step "server" cargo build --locked --quiet --workspace --bin rove-server
step "web chat in WebKit" chat_npm test -- --webkit
