# Runs the jobs of .ci/run, .ci/release or .ci/ship side by side.
name: jobs

on:
  workflow_call:
    inputs:
      script:
        type: string
        required: true

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      jobs: ${{ steps.list.outputs.jobs }}
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
      - id: list
        run: echo "jobs=$(.ci/${{ inputs.script }} --list)" >>"$GITHUB_OUTPUT"

  job:
    needs: list
    name: ${{ matrix.job }}
    strategy:
      fail-fast: false
      matrix:
        job: ${{ fromJSON(needs.list.outputs.jobs) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with:
          # These jobs use earlier commits.
          fetch-depth: ${{ (matrix.job == 'releases' || matrix.job == 'kubernetes') && '0' || '1' }}
      - if: matrix.job == 'releases'
        uses: actions/cache@0057852bfaa89a56745cba8c7296529d2fc39830 # v4.3.0
        with:
          path: ~/.cache/rove/releases/*/rove*
          key: releases-${{ hashFiles('tests/releases.txt') }}
      # RocksDB takes minutes to build and changes only with its crate's version.
      - name: version of RocksDB
        id: rocksdb
        run: echo "version=$(sed -n '/^name = "librocksdb-sys"$/{n;s/^version = "\(.*\)"$/\1/p;}' Cargo.lock)" >>"$GITHUB_OUTPUT"
      - uses: actions/cache@0057852bfaa89a56745cba8c7296529d2fc39830 # v4.3.0
        with:
          path: ~/.cache/rove/rocksdb-*
          key: rocksdb-${{ inputs.script }}-${{ matrix.job }}-${{ steps.rocksdb.outputs.version }}
      # The caches of a repository have no room for the builds of the slow jobs.
      - if: inputs.script == 'run'
        uses: actions/cache@0057852bfaa89a56745cba8c7296529d2fc39830 # v4.3.0
        with:
          path: |
            ~/.cargo/registry/index
            ~/.cargo/registry/cache
            ~/.cache/rove/target
          key: cargo-${{ inputs.script }}-${{ matrix.job }}-${{ hashFiles('Cargo.lock') }}
          restore-keys: cargo-${{ inputs.script }}-${{ matrix.job }}-
      # The stubs of Android's API and the machines for the packages come from Debian. The
      # repository's variable names a mirror.
      - run: sudo apt-get install -y debian-archive-keyring
      # As root, because the tests with network namespaces and disks would be skipped otherwise.
      - run: sudo -E env "HOME=$HOME" "PATH=$PATH:$CONDA/bin" .ci/${{ inputs.script }} ${{ matrix.job }}
        env:
          CARGO_TARGET_DIR: /home/runner/.cache/rove/target
          CARGO_INCREMENTAL: 0
          DEBIAN_MIRROR: ${{ vars.DEBIAN_MIRROR }}
          # The packages need a glibc that is not older than the runner's.
          DEBIAN_RELEASE: trixie
      # The caches are saved without root.
      - if: always()
        run: sudo chown -R "$USER" ~/.cache ~/.cargo .
