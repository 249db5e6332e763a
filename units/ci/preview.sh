#!/bin/sh
# This script shows what a merge would change in production, and deploys the pull request $PR.
# shellcheck disable=SC1091,SC2154
. ci/login.sh
musterctl --cluster "$tmp/login" plan units
musterctl --cluster "$tmp/login" apply --yes --prune --timeout 10m --env "pr$PR" units
