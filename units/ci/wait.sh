#!/bin/sh
# This script waits until the cluster has deployed this commit of the branch that it follows.
# shellcheck disable=SC1091,SC2154
. ci/login.sh
musterctl --cluster "$tmp/login" rollout wait --timeout 15m shop
