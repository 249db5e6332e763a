# Each push and pull request gets the checks, `npm test`, and the gate's tests that need no machines.
# The release runs this workflow too.
name: Test

on:
  push:
    branches: ['**']
  pull_request:
  workflow_call:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  test:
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
      - run: npm run check
      - run: scripts/size
      # The main path boots machines, which needs root. Without it, tests would be left out, and fail the run.
      - name: Run npm test
        run: sudo env "PATH=$PATH" CI=true npm test
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: test-results-quick
          path: test-results

  without-machines:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          # Some process tests build earlier commits.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          cache: npm
      # As root, it installs the programs that the tests need.
      - name: Run the simulation, property and process tests
        run: sudo env "PATH=$PATH" CI=true scripts/test --lab '\.(sim|property|process)\.test\.ts$'
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: test-results-without-machines
          path: test-results
