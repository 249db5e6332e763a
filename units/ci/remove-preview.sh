#!/bin/sh
# This script removes the preview of the pull request $PR, with its data.
# shellcheck disable=SC1091,SC2154
. ci/login.sh
musterctl --cluster "$tmp/login" preview remove --yes "pr$PR-shop"
