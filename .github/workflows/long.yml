name: Long run

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      minutes:
        description: Time budget in minutes, at most 300
        type: number
        default: 180

permissions:
  contents: read

jobs:
  long:
    name: npm run test:long
    runs-on: ubuntu-latest
    timeout-minutes: 355
    container:
      image: node:24-trixie
      # The tests mount small disks and make network namespaces. An init process reaps killed nodes.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade tests run released commits
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: node scripts/ensure-installed.cjs && scripts/install-peers.sh --long
      - run: npm run test:long -- --minutes "$MINUTES"
        env:
          MINUTES: ${{ inputs.minutes || 180 }}
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: failed-steps
          path: long-run
