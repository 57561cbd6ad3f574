# The long tests with fixed seeds. A release needs every job.
name: Check

on:
  schedule:
    - cron: "47 1 * * *"
  workflow_call:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  check:
    name: ${{ matrix.job }}
    runs-on: ubuntu-latest
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        job: # those of test/support/long-run/jobs.ts
          - simulate
          - simulation
          - upstream
          - floods
          - cluster
          - operations
          - package
          - clients
          - system
          - rest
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
      - run: npm run test:long -- --check "$JOB"
        env:
          JOB: ${{ matrix.job }}
      - uses: actions/upload-artifact@v7
        if: failure() || cancelled() # a job that exceeds its time counts as cancelled
        with:
          name: failed-steps-${{ matrix.job }}
          path: long-run

  # The jobs above run in a container without an engine, and skip these tests.
  deploy:
    name: Docker and Kubernetes
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the chart is upgraded from a released commit
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          cache: npm
      - uses: azure/setup-helm@v5
      - uses: helm/kind-action@v1
        with:
          cluster_name: rookery
      - name: Build the images
        run: |
          docker build -f docker/Dockerfile -t rookery .
          git archive cc9b4124 | docker build -f docker/Dockerfile -t rookery:cc9b4124 -
          kind load docker-image --name rookery rookery:latest rookery:cc9b4124
      # The install comes first, because it empties node_modules, where the application is built.
      - run: node scripts/ensure-installed.cjs && scripts/build-apps.sh testcontainers
      - run: >-
          npm test -- --maxWorkers=1 test/platforms/engine.test.ts test/platforms/chart.test.ts
          ROOKERY_TEST_DOCKER_HOST=unix:///var/run/docker.sock ROOKERY_TEST_KUBECONFIG="$HOME/.kube/config"
