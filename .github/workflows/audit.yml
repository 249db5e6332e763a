# Each week, this looks for known vulnerabilities in the npm packages of the lock file. A new advisory
# needs no commit, so this is not a part of the tests.
name: Audit

on:
  schedule:
    - cron: '43 4 * * 1'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  audit:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      # The tools count too, because they build the releases.
      - name: Audit the libraries and the tools
        run: npm audit --package-lock-only --include=dev
