# Tries new seeds every night. It is meant to fail sometimes: that seed then goes into the check, with its fix.
name: Search

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      minutes:
        description: Time budget in minutes, at most 210
        type: number
        default: 180

permissions:
  contents: read

jobs:
  long:
    name: npm run test:long -- --search
    runs-on: ubuntu-latest
    timeout-minutes: 355
    container:
      image: node:26-bookworm
      # The tests mount small disks and make network namespaces. An init process reaps killed nodes.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the upgrade tests run released commits
      # The runner's user owns the checkout. Tests clone it, and git then checks the path of .git.
      - run: git config --global --add safe.directory '*'
      - uses: actions/setup-go@v6 # Debian's Go is too old
        with:
          go-version-file: test/apps/franz-go/go.mod
          cache: false
      - uses: actions/setup-java@v5 # so is its JDK
        with:
          distribution: temurin
          java-version: 25
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: node scripts/ensure-installed.cjs && scripts/install-peers.sh --long
      - run: npm run test:long -- --search --minutes "$MINUTES"
        env:
          MINUTES: ${{ inputs.minutes || 180 }}
      - uses: actions/upload-artifact@v7
        if: failure() || cancelled() # a job that exceeds its time counts as cancelled
        with:
          name: failed-steps
          path: long-run
