#!/usr/bin/env bash
# Fails if the file in ROVE_SKIPPED has a skip whose reason is not in .ci/allowed-skips.txt.
set -euo pipefail
cd "$(dirname "$0")/.."

awk '
    FILENAME != ARGV[2] { if (NF && $1 !~ /^#/) allowed[$0] = 1; next }
    {
        why = $0
        sub(/^[^:]*: /, "", why)
        if (why in allowed) { if (!told[why]++) print "allowed: " why; next }
        print "NOT ALLOWED: " $0
        failed = 1
    }
    END { exit failed }' .ci/allowed-skips.txt "$ROVE_SKIPPED"
