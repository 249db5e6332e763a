#!/bin/sh
# This script stores each file in secrets/ as a secret. Its arguments are options for musterctl.
set -eu
for file in secrets/*.sops; do
  sops decrypt "$file" | musterctl "$@" secret set "$(basename "$file" .sops)"
done
