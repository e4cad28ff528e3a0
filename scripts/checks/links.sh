#!/usr/bin/env bash
# Checks the links in Markdown and the paths of documents in all files, with their anchors. It needs
# lychee, and does not use the network. scripts/checks/links-test.sh tests this script.
set -euo pipefail
cd "$(dirname "$0")/../.."

check() { lychee --offline --include-fragments --no-progress --root-dir "$PWD" "$@"; }

# Prints each path of a document as a link. A path begins with a folder of the root, or is the name
# of a file in capitals. Files among the documents also name those beside them.
paths() {
    local file path
    git grep --untracked -IoE '(\]\(|[[:alnum:]_./:$*}>-])*[[:alnum:]]\.md(#[[:alnum:]_-]+)?' -- ':!tests/fixtures' ':!scripts/checks/links-test.sh' |
        sed -E 's|:(\.\.?/)+|:|' | grep -E '^[^:]*:[[:alnum:]][[:alnum:]_./#-]*$' | sort -u |
        while IFS=: read -r file path; do
            if [ -e "$(dirname "$file")/${path%#*}" ]; then
                path=$(dirname "$file")/$path
            elif [[ $path == */* ]]; then
                [ -d "${path%%/*}" ] || continue
            else
                [[ $path =~ ^[[:upper:]_-]+\.md || ($file =~ ^(docs|spec)/ && $file != *.md) ]] || continue
            fi
            printf '[%s](<file://%s>)\n' "$file" "$PWD/$path"
        done
}

status=0
git ls-files --cached --others --exclude-standard '*.md' | check --files-from - || status=1
paths | check --default-extension md - || { echo "Find these paths with git grep." >&2 && status=1; }
exit "$status"
