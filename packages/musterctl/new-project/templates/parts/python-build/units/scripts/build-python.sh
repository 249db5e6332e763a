#!/bin/bash
# Creates .venv from the requirements, with the Python of the machine.
# "musterctl apply" runs this on a machine, in a copy of the sources. $BUILD_CACHE survives between
# builds, and keeps the environment until the requirements or Python change.
# Arguments: a file of requirements, pyproject.toml or Pipfile, and then MODULE=PACKAGE for each
# module that the units need.
# PACKAGE is installed only if the requirements have not brought MODULE.
set -euo pipefail
shopt -s inherit_errexit

PYTHON=/usr/bin/python3
VENV=$BUILD_CACHE/venv
SOURCE=$1
REQUIREMENTS=$1
CONSTRAINTS=/dev/null
shift

export PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_NO_INPUT=1 PYTHONDONTWRITEBYTECODE=1

fail() {
  echo "$*" >&2
  exit 1
}

read_project() {
  "$PYTHON" -I "$(dirname "$0")/python-project.py" "$@"
}

# Succeeds if a line of the requirements matches $1. PowerShell writes them in UTF-16.
requirements_match() {
  grep -qaE "$1" <(LC_ALL=C tr -d '\000\376\377' <"$REQUIREMENTS")
}

# Prints a checksum of everything that decides what gets installed.
requirements_key() {
  # One file of requirements can include others.
  local inputs=(-path "./$REQUIREMENTS" -o -path '*requirements*' -o -path '*constraints*' -o -regex '\./[^/]*\.txt')
  # Any file may belong to a local package, of which the environment has a copy.
  if requirements_match '^\.|file:'; then inputs=(-true); fi

  {
    echo "$@"
    "$PYTHON" -VV
    uname -m
    cat "$0" "$REQUIREMENTS" "$CONSTRAINTS"
    find . -type f \( "${inputs[@]}" \) -print0 | LC_ALL=C sort -z | xargs -0 sha256sum
  } | sha256sum
}

install_requirements() {
  local pair
  echo "Installing $SOURCE for $("$PYTHON" -V)"
  rm -rf "$VENV" "$VENV.key"
  "$PYTHON" -m venv "$VENV"
  "$VENV/bin/pip" install --no-compile --requirement "$REQUIREMENTS" --constraint "$CONSTRAINTS"

  for pair in "$@"; do
    if ! has_module "${pair%%=*}"; then
      "$VENV/bin/pip" install --no-compile --constraint "$CONSTRAINTS" "${pair#*=}"
    fi
  done

  # The programs in bin name their interpreter by its path, which differs for the units.
  grep -rlIZF "$VENV" "$VENV/bin" | xargs -0 -r sed -i "s|$VENV|/srv/my-app/.venv|g"
}

# Succeeds if the environment has one of the modules in $1, which commas separate.
has_module() {
  "$VENV/bin/python3" -I -c 'import importlib.util, sys
sys.exit(not any(importlib.util.find_spec(name) for name in sys.argv[1].split(",")))' "$1"
}

[[ -f $REQUIREMENTS ]] ||
  fail "The sources have no $REQUIREMENTS. Write it with \"pip freeze\", \"uv export --no-emit-project\" or \"poetry export\"."
if requirements_match '^(-e|--editable)'; then
  fail "$REQUIREMENTS has an editable package, which would be missing outside of the build. Remove the -e before it."
fi
"$PYTHON" -c 'import ensurepip' 2>/dev/null ||
  fail 'This machine cannot create a Python environment. Run: musterctl setup HOST... --install python3-venv'

read_project check-version
if [[ $SOURCE == pyproject.toml || $SOURCE == Pipfile ]]; then
  read_project requirements "$SOURCE" "$BUILD_CACHE"
  REQUIREMENTS=$BUILD_CACHE/requirements.txt
  CONSTRAINTS=$BUILD_CACHE/constraints.txt
fi

key=$(requirements_key "$@")
if [[ -f $VENV.key && $(<"$VENV.key") == "$key" ]]; then
  echo 'The requirements are unchanged, so they are not installed again.'
else
  install_requirements "$@"
  echo "$key" >"$VENV.key"
fi

rm -rf .venv
cp -a --link "$VENV" .venv
if [[ $SOURCE == pyproject.toml ]]; then read_project scripts .venv/bin /srv/my-app/.venv/bin/python3; fi
