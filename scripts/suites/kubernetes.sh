#!/usr/bin/env bash
# Tests the Helm chart against a real Kubernetes API server and its controllers, on loopback. The pods
# run as plain processes. packaging/test/kubernetes.py has the steps.
#
# The script installs Kubernetes and etcd, so it needs micromamba or conda. It also needs the tools of
# `make tools`, and the history of git. With ROVE_BIN, the directory of the programs, it builds nothing.
set -euo pipefail
cd "$(dirname "$0")/../.."
. scripts/lib.sh

fail() { printf 'kubernetes: %s\n' "$*" >&2 && exit 1; }

version=1.34
home=$(cache_dir)/kubernetes-$version
use_tools
need openssl:openssl
{ command -v helm && "$(python)" -c 'import yaml'; } >/dev/null || fail "helm or PyYAML is missing; run \`make tools\`"
[ -d "$home" ] || step "Kubernetes, with micromamba" from_conda "${home##*/}" kubernetes-{server,client}="$version" etcd

released=$(mktemp -d "${TMPDIR:-/tmp}/rove-chart.XXXXXX")
trap 'rm -rf "$released"' EXIT
last=$(awk '/^[^#]/ { last = $2 } END { print last }' tests/releases.txt)
git archive "$last:packaging/helm/rove" | tar -xm -C "$released" ||
    fail "the history lacks the release ${last:0:8}. In a shallow clone, run: git fetch --unshallow"

bin=${ROVE_BIN:-}
[ -n "$bin" ] || build_programs
PATH=$home/bin:$PATH "$(python)" -B packaging/test/kubernetes.py "$bin" "$released"
