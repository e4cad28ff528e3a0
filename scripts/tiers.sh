#!/usr/bin/env bash
# `scripts/tiers.sh TIER…` prints the names of the Rust tests in these tiers, by the rules of
# tests/tiers.txt. Fails if a rule matches no test, or has an unknown tier.
set -euo pipefail
cd "$(dirname "$0")/.."

# cargo names each test program on standard error, before the program lists its tests.
CARGO_TERM_COLOR=never CARGO_TERM_QUIET=false cargo test --workspace --tests --locked -- --list --format terse 2>&1 | awk -v wanted=" $* " '
    NR == FNR {
        if (NF && $1 !~ /^#/) { tier[++rules] = $1; program[rules] = $2; prefix[rules] = $3 }
        next
    }
    $1 == "Running" { running = $NF; sub(/.*\//, "", running); sub(/-[0-9a-f]+\)$/, "", running) }
    $1 ~ /^error(\[.*\])?:$/ { print > "/dev/stderr" }
    /: test$/ {
        name = substr($1, 1, length($1) - 1)
        found = "quick"
        for (i = 1; i <= rules; i++) {
            if (program[i] == running && substr(name, 1, length(prefix[i])) == prefix[i]) { found = tier[i]; used[i] = 1 }
        }
        if (index(wanted, " " found " ")) print name
    }
    END {
        for (i = 1; i <= rules; i++) {
            if (tier[i] !~ /^(quick|all|long)$/) {
                printf "tests/tiers.txt: the tier \"%s\" is not quick, all or long\n", tier[i] > "/dev/stderr"
                stale = 1
            }
            if (used[i]) continue
            printf "tests/tiers.txt: no test matches \"%s %s\"\n", program[i], prefix[i] > "/dev/stderr"
            stale = 1
        }
        exit stale
    }' tests/tiers.txt -
