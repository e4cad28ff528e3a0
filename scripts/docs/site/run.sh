#!/usr/bin/env bash
# Builds the site of the manual in target/docs. It installs mdBook, and compiles none of Rove.
#
#   scripts/docs/site/run.sh [--check]    --check also tests the pages, the links and the search
set -euo pipefail
cd "$(dirname "$0")/../../.."
. scripts/lib.sh

[[ $* =~ ^(--check)?$ ]] || { echo "usage: $0 [--check]" >&2 && exit 2; }
has_node || { echo "The manual needs Node.js 20 or newer, with npm." >&2 && exit 1; }

# The styles and the tests depend on the markup of this version.
mdbook_version=0.5.2
mdbook_home=$(cache_dir)/mdbook-$mdbook_version
site=$(target_dir)
site+=/docs

install_mdbook() {
    from_conda "${mdbook_home##*/}" "mdbook=$mdbook_version" ||
        cargo install --locked --root "$mdbook_home" "mdbook@$mdbook_version"
}

[ -x "$mdbook_home/bin/mdbook" ] || step "mdBook" install_mdbook
npm_packages scripts/docs/site
step "site" node scripts/docs/site/build.mjs "$mdbook_home/bin/mdbook" "$site"
echo "Open $site/index.html"
[ $# -gt 0 ] || exit 0

use_tools
collect_skips
failed=()
check() { step "$@" || failed+=("$1"); }

check "types and format" npm --prefix scripts/docs/site --silent run check
check "pages" node --test-reporter spec scripts/docs/site/pages.test.mjs
if command -v lychee >/dev/null; then
    check "links" lychee --offline --include-fragments --no-progress "$site/**/*.html"
else
    skipped "links of the site: lychee is not installed; run \`make tools\`"
fi
if chromium=$(command -v chromium || command -v chromium-browser || command -v google-chrome); then
    check "browser" env SITE="$site" CHROMIUM="$chromium" node --test-reporter spec scripts/docs/site/browser.test.mjs
else
    skipped "search of the site: Chromium is not installed; run \`make tools\`"
fi
conclude "checks of the manual" "$SECONDS s" ${failed[@]+"${failed[@]}"}
