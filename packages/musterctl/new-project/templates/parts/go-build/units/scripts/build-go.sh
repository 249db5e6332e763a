#!/bin/bash
# Builds the programs of a Go module into bin, with the Go of the machine.
# "musterctl apply" runs this on a machine, in a copy of the sources. $BUILD_CACHE survives between
# builds, and keeps the modules and the compiled packages.
# Arguments: NAME=PACKAGE for each program.
set -euo pipefail

export GOCACHE=$BUILD_CACHE/go-build GOPATH=$BUILD_CACHE/go GOTOOLCHAIN=${GOTOOLCHAIN:-local}

fail() {
  echo "$*" >&2
  exit 1
}

# Go before 1.21 tries anyway, and fails with errors that do not name the cause.
assert_go_is_new_enough() {
  local wanted installed
  wanted=$(awk '$1 == "go" { print $2 }' go.mod | tr -d '\r')
  installed=$(cd / && GOTOOLCHAIN=local go env GOVERSION)
  installed=${installed#go}
  if printf '%s\n' "$wanted" "$installed" | sort --version-sort --check=quiet; then return; fi
  fail "go.mod asks for Go $wanted, but this machine has Go $installed, which is too old." \
    'Lower the version in go.mod, or let Go 1.21 or later download it: musterctl env set my-app GOTOOLCHAIN=auto'
}

[[ -f go.mod ]] || fail 'The sources have no go.mod.'
command -v go >/dev/null || fail 'This machine has no Go. Run: musterctl setup HOST... --install golang-go'
if [[ $GOTOOLCHAIN == local ]]; then assert_go_is_new_enough; fi
if ! command -v gcc >/dev/null; then export CGO_ENABLED=${CGO_ENABLED:-0}; fi

for pair in "$@"; do
  echo "Building ${pair#*=} as bin/${pair%%=*}"
  rm -f "bin/${pair%%=*}"
  go build -trimpath -buildvcs=false -modcacherw -o "bin/${pair%%=*}" "${pair#*=}"
done

# The units get the rest of the folder, because programs read their templates from it.
if [[ -f vendor/modules.txt ]]; then rm -r vendor; fi
