#!/bin/sh
set -eu
cd "$RUNTIME_DIRECTORY"
# A pipe would store the first part of a damaged file, so everything is decrypted first.
for file in "${0%/*}"/*.age; do
  name=$(basename "$file" .age)
  echo "Decrypting $name"
  age -d -i "$CREDENTIALS_DIRECTORY/key" "$file" >"$name"
  test -s "$name" || { echo "$name is empty"; exit 1; }
done
for name in *; do
  musterctl secret set "${MUSTER_PREFIX:-}$name" "$name"
done
