#!/usr/bin/env bash
# Tests scripts/checks/links.sh in a small repository.
set -euo pipefail
repository=$(mktemp -d)
trap 'rm -rf "$repository"' EXIT
mkdir -p "$repository"/{docs,scripts/checks}
cp "$(dirname "$0")/links.sh" "$repository/scripts/checks"
cd "$repository"
# In a hook of git, these variables point to the real repository.
unset "${!GIT_@}"
git init --quiet
printf '# Limits\n[here](#limits) [outside](https://example.org/docs/none.md)\n' >docs/guide.md
echo 'read("../docs/guide.md#limits"); write("table.md");' >main.rs
scripts/checks/links.sh >/dev/null

while read -r file text; do
    echo "$text" >"$file"
    if scripts/checks/links.sh >/dev/null 2>&1; then echo "scripts/checks/links.sh accepts $text in $file" >&2 && exit 1; fi
    rm "$file"
done <<'END'
docs/page.md [a](none.md)
docs/page.md [a](docs/guide.md)
docs/page.md [a](guide.md#limits-1)
docs/page.md [a](#none)
docs/page.md [![a](none.png)](guide.md)
docs/page.md <img alt="a" src="none.svg">
docs/page.md See `docs/none.md`.
docs/alerts.yml # guide.md, none.md
lib.rs read("../docs/none.md");
lib.rs // See docs/guide.md#none.
lib.rs // See CONTRIBUTING.md
END
