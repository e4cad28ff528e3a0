#!/usr/bin/env bash
# Checks the code without running it, and changes no files. Continues after a failure, so that one
# run shows all errors.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh

use_tools
collect_skips
failed=()
check() { step "$@" || failed+=("$1"); }

check "format" cargo fmt --all --check -- -l
long_comments() {
    ! LC_ALL=C.UTF-8 git grep -nE -e '^[[:space:]]*(//|# )' --and -e '^.{101}' -- \
        '*.rs' '*.kt' '*.swift' '*.py' '*.ts' '*.tsx' '*.mjs' '*.sh' '*.toml' '*.yml' Makefile '.ci/*' ':!tests/fixtures' ':!tests/interfaces'
}
check "comments of at most 100 columns" long_comments
check "lints" cargo clippy --workspace --all-targets --features rove-benches/micro --locked --keep-going --quiet -- -D warnings
check "documentation" env RUSTDOCFLAGS="-D warnings" cargo doc --workspace --no-deps --locked --keep-going --quiet

# Compiled by another compiler, so in a separate directory.
if rust=$(oldest_rust_bin); then
    check "Rust $(oldest_rust)" env RUSTC="$rust/rustc" "$rust/cargo" check --workspace --all-targets \
        --target-dir "$(target_dir)/oldest-rust" --locked --keep-going --quiet
else
    skipped "Rust $(oldest_rust): this version is not installed; run \`make tools\`"
fi

# The comparison with other systems is a separate workspace.
peers=(--manifest-path benches/peers/Cargo.toml)
check "format of benches/peers" cargo fmt "${peers[@]}" --check -- -l
check "lints of benches/peers" cargo clippy "${peers[@]}" --target-dir "$(target_dir)" --all-targets --locked --quiet -- -D warnings

# The fuzz targets are a separate workspace. They compile without a nightly compiler.
check "fuzz targets" cargo check --manifest-path fuzz/Cargo.toml --target-dir "$(target_dir)" --locked --keep-going --quiet

# The client core must build without an operating system, for browsers.
if has_target wasm32-unknown-unknown; then
    check "client core for wasm32" cargo check --package rove-client-core --target wasm32-unknown-unknown --locked --quiet
else
    skipped "client core for wasm32: rustup target add wasm32-unknown-unknown"
fi

# The client library for phones. Clippy does not link, so the C code of SQLite and ring is not
# needed: `true` replaces the C compiler, unless CC_<target> is set. The results are useless for
# apps, so they are in a separate directory. Without Xcode, SDKROOT must only exist.
no_c=(TARGET_CC=true TARGET_AR=true)
command -v xcrun >/dev/null || no_c+=(SDKROOT=/usr)
for target in aarch64-linux-android aarch64-apple-ios; do
    if has_target "$target"; then
        check "client library for $target" env "${no_c[@]}" \
            cargo clippy --package rove-client --package rove-ffi --target "$target" --target-dir "$(target_dir)/phones" \
            --locked --keep-going --quiet -- -D warnings
    else
        skipped "client library for $target: rustup target add $target"
    fi
done

if reason=$(web_tools_missing); then
    skipped "types and format of client-lib/web: $reason"
else
    web_packages || failed+=("npm packages")
    check "types and format of client-lib/web" web_npm run check
    check "declarations of the npm package" web_npm run types
    check "types and format of apps/web" chat_npm run check
fi

check "linters of new files" scripts/lint.sh
check "test of the linters" scripts/lint-test.sh
if "$(python)" --version >/dev/null 2>&1; then
    check "links" "$(python)" scripts/links.py
    check "test of the check of links" "$(python)" -B scripts/links_test.py
    check "import circles" "$(python)" scripts/circles.py
    check "test of the check of circles" "$(python)" -B scripts/circles_test.py
    check "test of the roaming benchmark" "$(python)" -B benches/roaming/model_test.py
else
    skipped "links: Python is not installed"
fi

# Only the manifests and the archives. `make test-install` also builds the crates from them.
check "crates that can be published" cargo package --no-verify --allow-dirty --locked --quiet \
    --target-dir "$(target_dir)/crates" --package=rove-{protocol,quic,text,mls-api,mls,client-core,client}
# Prints the crates that tests would compile a second time. tests/Cargo.toml has the remedy.
features() { cargo tree --workspace --locked --quiet --edges "$1" --prefix none --format '{p} {f}' | sed 's/ (\*)//' | sort -u; }
same_features() { ! comm -23 <(features normal,build) <(features normal,build,dev) | grep .; }
check "the same features with and without tests" same_features
check "unused dependencies" scripts/unused-dependencies.sh
if cargo deny --version >/dev/null 2>&1; then
    check "dependencies" cargo deny --log-level error check bans licenses sources
    # Without a network, an older database of advisories is enough. `cargo deny fetch` always
    # reports success, so check whether the database exists.
    cargo deny fetch db >/dev/null 2>&1 || true
    if compgen -G "${CARGO_HOME:-$HOME/.cargo}/advisory-dbs/*/.git" >/dev/null; then
        check "advisories" cargo deny --log-level error --offline check advisories
    else
        skipped "advisories: the database of advisories could not be fetched"
    fi
else
    skipped "dependencies: cargo-deny is not installed; run \`make tools\`"
fi

if command -v shellcheck >/dev/null; then
    check "scripts" shellcheck --external-sources scripts/*.sh scripts/api/*.sh scripts/android/*.sh apps/android/*.sh tests/e2e/fixtures/*.sh benches/*/run.sh .ci/run .ci/*.sh \
        packaging/*.sh packaging/test/*.sh packaging/deb/{postinst,prerm,postrm}
else
    skipped "scripts: install shellcheck"
fi

if command -v helm >/dev/null; then
    check "Helm chart" helm lint --strict --quiet --set domain=chat.example packaging/helm/rove
else
    skipped "Helm chart: helm is not installed; run \`make tools\`"
fi
if command -v docker-compose >/dev/null; then
    for file in packaging/compose/*.yml; do check "$file" docker-compose --file "$file" config --quiet; done
else
    skipped "compose files: docker-compose is not installed; run \`make tools\`"
fi
if command -v actionlint >/dev/null; then
    check "workflows" actionlint
else
    skipped "workflows: actionlint is not installed; run \`make tools\`"
fi

# The tests need the same packages, and find them built.
android() {
    scripts/sdk.sh debug && "$(python)" -B scripts/android/check.py "$kotlin" "$stubs" \
        "$(target_dir)/sdk-debug/maven/chat/rove/rove/0.1.0/rove-0.1.0.jar" "$(jna)"
}
if kotlin=$(kotlin_home) && [ -e "$(jna)" ] && "$(python)" -c 'import pip' 2>/dev/null && stubs=$(android_stubs); then
    check "Kotlin for Android" android
else
    skipped "Kotlin for Android: make tools installs Kotlin and pip, and on Debian the stubs of Android's API"
fi

if "$(python)" -c 'import tree_sitter, tree_sitter_kotlin, tree_sitter_swift' 2>/dev/null; then
    check "syntax of the code for phones" "$(python)" scripts/parse.py
else
    skipped "syntax of the code for phones: make tools installs parsers of Swift and Kotlin"
fi

if command -v promtool >/dev/null; then
    check "alerts" promtool check rules docs/alerts.yml
    check "tests of the alerts" promtool test rules docs/alerts-test.yml
else
    skipped "alerts: install prometheus, which contains promtool"
fi

conclude "all checks" "$SECONDS s" ${failed[@]+"${failed[@]}"}
