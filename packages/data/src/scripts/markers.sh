# shellcheck shell=bash
# Functions for the markers that let a unit with data start. start-markers.ts describes them.

readonly MARKER_DIRECTORY=/var/lib/.muster-started

# Lets the unit start with the data that this machine has now, even if there are none.
mark_started() {
  local marker=$MARKER_DIRECTORY/$1
  mkdir -p "$MARKER_DIRECTORY"
  rm -f "$marker.unchecked" "$marker.waiting"
  : >"$marker"
  sync -f "$marker"
}

is_unchecked() {
  [[ -e $MARKER_DIRECTORY/$1.unchecked ]]
}

# Takes units, and prints the arguments for copy_markers on another machine.
list_markers() {
  local unit
  for unit in "$@"; do
    if [[ -e $MARKER_DIRECTORY/$unit.waiting ]]; then
      continue
    elif is_unchecked "$unit"; then
      echo "$unit.unchecked"
    elif [[ -e $MARKER_DIRECTORY/$unit ]]; then
      echo "$unit"
    fi
  done
}

copy_markers() {
  local name
  for name in "$@"; do
    mark_started "${name%.unchecked}"
    : >"$MARKER_DIRECTORY/$name"
    sync -f "$MARKER_DIRECTORY"
  done
}
