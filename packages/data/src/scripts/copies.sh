# shellcheck shell=bash
# Measures and removes the copies of units' data. Needs directories.sh.
# Arguments: the step, and what its function says.

readonly STEP=$1
shift

# Changes into the directory that contains a path. A unit may own that directory or one above it, so
# no link is followed below the two folders that only root controls. Afterwards, a relative name
# stays in this directory whatever is renamed.
enter_parent() {
  local path=$1 root=/var/lib parent expected
  if [[ $path == /var/lib/containers/storage/* ]]; then
    root=/var/lib/containers/storage
  fi
  parent=$(dirname "$path")
  expected=$(realpath "$root")${parent#"$root"}
  cd -P "$parent" || exit
  [[ $PWD == "$expected" && ! -L $(basename "$path") ]] ||
    fail "$path is reached through a symbolic link, so it is left alone"
}

has_usual_name() {
  [[ ! $1 =~ \.(moved|replaced)-[0-9]{8}T[0-9]{6}Z(-2)*$ ]]
}

assert_no_mount_in() {
  local path=$1 mount
  while read -r _ _ _ _ mount _; do
    if [[ $mount == "$path"/* ]] || { [[ $mount == "$path" ]] && ! has_image "$path"; }; then
      fail "$mount is a mount point: unmount it first"
    fi
  done </proc/self/mountinfo
}

# Takes a path. Prints its KiB on disk, and the second of the last change of a file in it.
step_measure() {
  local name kib written
  enter_parent "$1"
  name=./$(basename "$1")
  if has_image "$name"; then
    name=$(image_file "$name")
  fi
  kib=$(size_in_kib "$name")
  written=$(find "$name" -xdev -printf '%T@\n' | LC_ALL=C sort -n | tail -n 1)
  echo "$kib $written"
}

# Takes the paths of one copy. All are marked, and lose their usual names, before the first file is
# deleted. So no unit ever gets what an interruption has left.
step_remove() {
  local ending path name
  local -a marked=()
  ending=replaced-$(date -u +%Y%m%dT%H%M%SZ)
  exec 9>/run/muster-move.lock
  flock -w 2 9 || fail 'a move, restore or removal is under way on this machine: wait for its end'

  for path in "$@"; do
    enter_parent "$path"
    assert_no_mount_in "$PWD/$(basename "$path")"
  done

  for path in "$@"; do
    enter_parent "$path"
    name=./$(basename "$path")
    if ! has_usual_name "$path"; then
      mark_incomplete "$name"
      marked+=("$path")
    elif [[ -e $name ]] || has_image "$name"; then
      mark_incomplete "$name.$ending"
      set_aside "$name" "$name.$ending"
      unmark_incomplete "$name"
      if is_volume "$path"; then
        mkdir "$name"
      fi
      marked+=("$path.$ending")
    fi
  done

  for path in "${marked[@]}"; do
    enter_parent "$path"
    name=./$(basename "$path")
    rm -rf --one-file-system "$name"
    sync -f .
    unmark_incomplete "$name"
  done
}

case $STEP in
  measure) step_measure "$@" ;;
  remove) step_remove "$@" ;;
  *) fail "unknown step: $STEP" ;;
esac
