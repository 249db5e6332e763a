#!/bin/sh
# This script deploys production. It fails if the rollout fails, and is safe to repeat.
# shellcheck disable=SC1091,SC2154
. ci/login.sh
musterctl --cluster "$tmp/login" apply --yes --timeout 10m units
