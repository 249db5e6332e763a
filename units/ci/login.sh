#!/bin/sh
# The other scripts read this one. It downloads musterctl, and logs in with $DEPLOY_TOKEN.
# Replace MUSTERCTL_URL, MUSTERCTL_SHA256 and the addresses of the servers.
set -eu
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
trap 'exit 1' INT TERM
curl -fsSL --retry 5 -o "$tmp/musterctl" MUSTERCTL_URL
echo "MUSTERCTL_SHA256  $tmp/musterctl" | sha256sum --check
chmod +x "$tmp/musterctl"
PATH=$tmp:$PATH

printf %s "$DEPLOY_TOKEN" | musterctl login --directory "$tmp/login" 10.0.0.1,10.0.0.2,10.0.0.3 -
