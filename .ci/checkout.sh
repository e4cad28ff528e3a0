#!/usr/bin/env bash
# `.ci/checkout.sh FOLDER COMMAND…` makes FOLDER a copy of this checkout, with its uncommitted
# changes, and runs the command there.
#
# Cargo takes every file of a new clone as changed, and the compiler drops its incremental state if
# the path changes. In a lasting copy, only the changed files get a new time.
set -euo pipefail
cd "$(dirname "$0")/.."
source=$PWD copy=$1
shift

# In a hook of git, these variables point to the real repository.
unset GIT_DIR GIT_INDEX_FILE GIT_WORK_TREE
git init --quiet "$copy"
cd "$copy"
git fetch --quiet --update-shallow "$source" HEAD
git update-ref HEAD FETCH_HEAD

of_source() { GIT_INDEX_FILE=$PWD/.git/source-index git -C "$source" --git-dir "$PWD/.git" --work-tree . "$@"; }
rm -f .git/source-index
of_source read-tree HEAD
of_source add --all
tree=$(of_source write-tree)
git read-tree --reset -u "$tree"
# The builds compare these with their inputs. All other results of earlier runs go.
git clean -qdffx -e node_modules -e '/server/page/*'
exec "$@"
