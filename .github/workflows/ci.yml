name: ci

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  run:
    uses: ./.github/workflows/jobs.yml
    with:
      script: run

  release:
    if: github.event_name != 'pull_request'
    uses: ./.github/workflows/jobs.yml
    with:
      script: release
