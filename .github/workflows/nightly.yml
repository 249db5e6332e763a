# Each night, all tests run, in one job for each feature of docs/internals/architecture.md, and the
# simulations try seeds that they have not had before. The release runs this workflow too.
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
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          cache: npm
      # It also fails if a test file belongs to no feature, and so to no job.
      - run: npm run check
      - name: Start and remove the example cluster
        run: |
          sudo env "PATH=$PATH" CI=true npm run up
          sudo env "PATH=$PATH" CI=true npm run down

  features:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      names: ${{ steps.table.outputs.names }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          cache: npm
      - id: table
        name: Read the table of features
        run: |
          lines=$(scripts/test --features)
          names=$(jq --raw-input --null-input --compact-output '[inputs]' <<<"$lines")
          echo "names=$names" >>"$GITHUB_OUTPUT"

  feature:
    needs: features
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        feature: ${{ fromJSON(needs.features.outputs.names) }}
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade tests build earlier commits.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          cache: npm
      - name: Install Debian's keys, for the systems of the lab
        run: |
          sudo apt-get update
          sudo apt-get install -y debian-archive-keyring
      - name: Install micromamba, which gets an rclone that serves S3
        uses: mamba-org/setup-micromamba@v2
      - name: Run all tiers of the feature
        env:
          DEBIAN_MIRROR: ${{ vars.DEBIAN_MIRROR }}
          FEATURE: ${{ matrix.feature }}
        run: sudo env "PATH=$PATH" "DEBIAN_MIRROR=${DEBIAN_MIRROR:?set this variable of the repository to the URL of a Debian mirror}" CI=true scripts/test "--feature=$FEATURE"
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: test-results-feature-${{ matrix.feature }}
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
            data,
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
          node-version: 26
          cache: npm
      # A violation prints the command that repeats it.
      - name: Simulate the 200 seeds of this day
        env:
          SCENARIO: ${{ matrix.scenario }}
        run: |
          day=$(($(date +%s) / 86400))
          npm run sim -- --scenario "$SCENARIO" --seeds 200 --first "$((day * 200))"
