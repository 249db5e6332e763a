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

# Whether a directory that had data is gone, or an empty one has taken its place.
# Takes the directory, and its real path if it exists.
has_vanished() {
  local directory=$1 path=$2 births birth
  is_empty "$path" || return 1
  births=$(cat "$MARKER_DIRECTORY"/* 2>/dev/null | awk -v path="$directory" '$2 == path { print $1 }')
  [[ -n $births ]] || return 1
  [[ -n $path ]] || return 0
  birth=$(stat -c %W "$path")
  # The markers have milliseconds, or 0 if the file system keeps no birth time.
  ! has_image "$path" && ! grep -qE "^(${birth}[0-9]{3}|0)(\.|$)" <<<"$births"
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
