#!/usr/bin/env bash
# Checks the code without running it, and changes no files. Continues after a failure, so that one
# run shows all errors.
#
#   scripts/verify.sh [PART…]
#
#   sources     all checks that compile no Rust
#   lints       clippy and rustdoc
#   platforms   the oldest supported Rust, macOS, Windows and phones
#
# Without a part, the first two run.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/lib.sh

use_tools
collect_skips
failed=()
check() { step "$@" || failed+=("$1"); }

# `has PROGRAM CHECK` succeeds if the program exists, and otherwise reports the check as skipped.
has() { command -v "$1" >/dev/null || { skipped "$2: $1 is not installed; run \`make tools\`" && return 1; }; }

# These have dependencies that a build of Rove must not get.
workspaces=(benches/peers tests/mls-interop)

features() { cargo tree --locked --quiet --prefix none --format '{p} {f}' "$@" | sed 's/ (\*)//' | sort -u; }
# Prints the crates that tests would compile a second time. Add their features to tests/features.
same_features() {
    ! comm -23 <({ features --workspace --edges no-dev && features --package rove-features; } | sort -u) \
        <(features --workspace) | grep .
}

verify_sources() {
    check "format" cargo fmt --all --check -- -l
    for workspace in "${workspaces[@]}"; do
        check "format of $workspace" cargo fmt --manifest-path "$workspace/Cargo.toml" --check -- -l
    done
    if reason=$(web_tools_missing); then
        skipped "types and format of client-lib/web: $reason"
    else
        { web_packages && npm_packages client-lib/react{,-native}; } || failed+=("npm packages")
        check "types and format of client-lib/web" web_npm run check
        check "declarations of the npm package" web_npm run types
        check "types and format of apps/web" chat_npm run check
        check "types and format of client-lib/react" react_npm run check
        check "types and format of client-lib/react-native" npm --prefix client-lib/react-native --silent run check
        check "format of its sample" client-lib/web/node_modules/.bin/prettier --check apps/react-native/{src,*.js}
    fi

    check "linters of new files" scripts/checks/lint.sh
    check "test of the linters" scripts/checks/lint-test.sh
    if "$(python)" --version >/dev/null 2>&1; then
        check "import circles" "$(python)" scripts/checks/circles.py
        check "test of the check of circles" "$(python)" -B scripts/checks/circles_test.py
        check "layers of the cores" "$(python)" -B scripts/checks/layers.py
        check "test of the check of layers" "$(python)" -B scripts/checks/layers_test.py
        check "layers of the web chat, and imports between npm packages" "$(python)" -B scripts/checks/web_layers.py
        check "test of the check of its layers" "$(python)" -B scripts/checks/web_layers_test.py
        check "test of the roaming benchmark" "$(python)" -B benches/roaming/model_test.py
        check "test of the failover benchmark" "$(python)" -B benches/failover/gaps_test.py
        check "versions" "$(python)" -B scripts/checks/versions.py
        check "test of the check of versions" "$(python)" -B scripts/checks/versions_test.py
        check "test of the inputs of CI" "$(python)" -B .ci/inputs_test.py
        check "spec/schema.json" "$(python)" -B scripts/checks/schema.py --check
        if "$(python)" -c 'import yaml' 2>/dev/null; then
            check "test of the reference's generators" "$(python)" -B scripts/docs/reference/reference_test.py
        else
            skipped "test of the reference's generators: make tools installs PyYAML"
        fi
        if "$(python)" -c 'import aioquic, h11, wsproto' 2>/dev/null; then
            check "spec/conformance.md" "$(python)" -B scripts/checks/conformance_list.py --check
        else
            skipped "spec/conformance.md: make tools installs the libraries of rove-check"
        fi
    else
        skipped "import circles: Python is not installed"
    fi

    # Only the manifests and the archives. `make test-install` also builds the crates from them.
    check "crates that can be published" cargo package --no-verify --allow-dirty --locked --quiet \
        --target-dir "$(target_dir)/crates" --package=rove-{protocol,quic,text,mls-api,mls,client-core,client}
    check "the same features in all builds" same_features
    if has lychee "links"; then
        check "links" scripts/checks/links.sh
        check "test of the check of links" scripts/checks/links-test.sh
    fi
    if has cargo-machete "unused dependencies"; then check "unused dependencies" cargo-machete; fi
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

    if has shellcheck "scripts"; then
        check "scripts" shellcheck --external-sources scripts/*.sh scripts/*/*.sh scripts/docs/*/*.sh apps/android/*.sh tests/e2e/fixtures/*.sh benches/*/run.sh \
            client-lib/ffi/swift/*.sh client-lib/react-native/{,test/host/}*.sh tests/sdk/framework/* \
            .ci/{run,release,ship,*.sh} tests/{kit,sdk}/*.sh packaging/*.sh packaging/test/*.sh packaging/deb/{postinst,prerm,postrm}
    fi

    if has helm "Helm chart"; then
        check "Helm chart" helm lint --strict --quiet --set domain=chat.example packaging/helm/rove
    fi
    if has docker-compose "compose files"; then
        for file in packaging/compose/*.yml; do check "$file" docker-compose --file "$file" config --quiet; done
    fi
    if has actionlint "workflows"; then
        check "workflows" actionlint
    fi

    if "$(python)" -c 'import tree_sitter, tree_sitter_kotlin, tree_sitter_swift' 2>/dev/null; then
        check "syntax of the code for phones" "$(python)" scripts/checks/parse.py
    else
        skipped "syntax of the code for phones: make tools installs parsers of Swift and Kotlin"
    fi

    if has promtool "alerts"; then
        check "alerts" promtool check rules docs/alerts.yml
        check "tests of the alerts" promtool test rules docs/alerts-test.yml
    fi
}

verify_lints() {
    scripts/bootstrap.sh --quick
    local all=(--workspace --locked --keep-going --quiet)
    check "lints" cargo clippy "${all[@]}" --all-targets -- -Dwarnings
    # With the two variables that `cargo clippy` sets, rustdoc uses the crates that it has checked.
    check "documentation" env RUSTC_WORKSPACE_WRAPPER="$(rustc --print sysroot)/bin/clippy-driver" \
        CLIPPY_ARGS=-Dwarnings__CLIPPY_HACKERY__ RUSTDOCFLAGS=-Dwarnings cargo doc "${all[@]}" --no-deps

    for workspace in "${workspaces[@]}"; do
        check "lints of $workspace" cargo clippy --manifest-path "$workspace/Cargo.toml" --target-dir "$(target_dir)" \
            --all-targets --locked --quiet -- -D warnings
    done
    # The fuzz targets are a separate workspace. They compile without a nightly compiler.
    check "fuzz targets" cargo check --manifest-path fuzz/Cargo.toml --target-dir "$(target_dir)" --locked --keep-going --quiet
}

verify_platforms() {
    scripts/bootstrap.sh --quick
    # Compiled by another compiler, so in a separate directory.
    if rust=$(oldest_rust_bin); then
        check "Rust $(oldest_rust)" env RUSTC="$rust/rustc" "$rust/cargo" check --workspace --all-targets \
            --target-dir "$(target_dir)/oldest-rust" --locked --keep-going --quiet
    else
        skipped "Rust $(oldest_rust): this version is not installed; run \`make tools\`"
    fi
    check "other systems" scripts/checks/platforms.sh
}

[ $# -gt 0 ] || set -- sources lints
for part; do
    declare -F "verify_$part" >/dev/null || { echo "usage: $0 [sources | lints | platforms]…" >&2 && exit 2; }
done
for part; do "verify_$part"; done
conclude "checks of $*" "$SECONDS s" ${failed[@]+"${failed[@]}"}
