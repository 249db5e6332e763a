# Each night, all tests run, and the simulations try seeds that they have not had before. The release
# runs this workflow too.
name: Nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  all:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade tests build earlier commits.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 24
          cache: npm
      - name: Install Debian's keys, for the systems of the lab
        run: |
          sudo apt-get update
          sudo apt-get install -y debian-archive-keyring
      - name: Install micromamba, which gets an rclone that serves S3
        uses: mamba-org/setup-micromamba@v2
      - name: Run all tests
        env:
          DEBIAN_MIRROR: ${{ vars.DEBIAN_MIRROR }}
        run: sudo env "PATH=$PATH" "DEBIAN_MIRROR=${DEBIAN_MIRROR:?set this variable of the repository to the URL of a Debian mirror}" .ci/run --all
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: test-results-all
          path: test-results

  seeds:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        scenario:
          [
            all,
            sticky,
            once,
            lost-server,
            changes,
            projects,
            files,
            restores,
            routes,
            blue-green,
            rollouts,
          ]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 24
          cache: npm
      # A violation prints the command that repeats it.
      - name: Simulate the 200 seeds of this day
        env:
          SCENARIO: ${{ matrix.scenario }}
        run: npm run sim -- --scenario "$SCENARIO" --seeds 200 --first "$(($(date +%s) / 86400 * 200))"
