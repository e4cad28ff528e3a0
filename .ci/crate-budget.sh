#!/usr/bin/env bash
# `.ci/crate-budget.sh TARGET` fails if a first `make run` and its web chat have compiled too many
# crates into this target directory. A crate counts once for each system and each set of features.
set -euo pipefail

# Every newcomer waits for each crate. A commit that raises the budget gives the reason.
budget=514

count=$(find "$1" -path '*/deps/*.d' | wc -l)
echo "the first run compiled $((count)) crates; the budget is $budget"
[ "$count" -gt 0 ] || { echo "$1 contains no build" >&2 && exit 1; }
[ "$count" -le "$budget" ] || { echo "Remove a dependency (cargo tree --duplicates), or raise the budget in $0." >&2 && exit 1; }
