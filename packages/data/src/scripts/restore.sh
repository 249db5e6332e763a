# shellcheck shell=bash
# The steps of `musterctl data restore`, which run as root on the machine that gets the data.
# Needs directories.sh, locks.sh and restic.sh.
# Arguments: the attempt's id, the step, and directories unless the step's function says otherwise.
#
# A directory is restored into a work directory beside it, and installed by a rename. Only work
# directories, empty directories and systemd's links are deleted.

readonly ATTEMPT_ID=$1 STEP=$2
shift 2

work_directory() {
  sibling_path .muster-restore- "$1"
}

remove_work_directories() {
  local directory=$1 public private path work staged
  public=$(public_path "$directory")
  private=$(private_path "$directory")
  for path in "$public" "$private"; do
    work=$(work_directory "$path")
    for staged in "$work/data" "$work$public" "$work$private"; do
      if has_image "$staged"; then
        remove_mount_point "$staged"
      fi
    done
    rm -rf --one-file-system "$work"
  done
}

# Prints the path at which the replaced data of a directory are kept.
replaced_path() {
  local path=$1
  if is_volume "$path"; then
    # "podman volume rm" would delete them inside the volume's directory.
    path=/var/lib/containers/storage/$(volume_name "$path")
  fi
  echo "$path.replaced-$ATTEMPT_ID"
}

report_size_forever() {
  local directory=$1
  while sleep 2; do
    size_in_kib "$directory"
  done
}

# Runs a command when no other step runs. A step of an interrupted attempt may still be ending.
exclusively() {
  exec 8>/run/muster-restore.lock
  flock 8
  "$@"
}

step_snapshots() {
  local unit=$1
  use_unit_repository "$unit"
  # With --json, restic's errors would be JSON too.
  restic --no-lock cat config >/dev/null ||
    fail 'cannot open the repository, which the first backup creates'
  exec restic --no-lock snapshots --json
}

# Takes the total size in KiB before the directories.
step_prepare() {
  local bytes=$(($1 * 1024)) directory
  shift
  make_root_only_directory /var/lib/private
  for directory in "$@"; do
    assert_plain_directory "$(public_path "$directory")"
    remove_work_directories "$directory"
    create_if_volume "$directory"
    mkdir -p "$(dirname "$directory")"
  done
  for directory in "$@"; do
    assert_room "$directory" "$bytes"
  done
}

# Prints from time to time how many KiB have arrived. `bytes` is the size of DiskMax=, or 0.
step_download() {
  local unit=$1 snapshot=$2 path_in_snapshot=$3 directory=$4 bytes=$5
  local work download present_bytes reporter
  use_unit_repository "$unit"
  work=$(work_directory "$directory")
  download=$work$path_in_snapshot
  mkdir -m 700 "$work"
  present_bytes=$(image_bytes "$directory")
  if ((present_bytes > bytes)); then
    bytes=$present_bytes
  fi
  if ((bytes > 0)); then
    create_image "$download" "$bytes"
    mount_image "$download"
  fi
  # The reporter must not inherit the lock.
  (report_size_forever "$download") 8>&- &
  reporter=$!
  restic --no-lock restore --verify --target "$work" --include "$path_in_snapshot" "$snapshot" \
    >/dev/null
  kill "$reporter"
  relocate "$download" "$work/data"
  sync -f "$work" "$work/data"
}

# Takes units. They stay stopped until the step "release".
step_guard() {
  local unit not_loaded=5
  add_guards "$@"
  for unit in "$@"; do
    systemctl stop "$unit" 2>/dev/null || (($? == not_loaded)) || fail "cannot stop $unit"
  done
}

# Prints the new paths of the data that were there.
step_set_aside() {
  local directory path replaced
  for directory in "$@"; do
    for path in "$(public_path "$directory")" "$(private_path "$directory")"; do
      if [[ -L $path ]]; then
        rm "$path"
      elif ! has_image "$path" && is_empty "$path"; then
        remove_mount_point "$path"
      else
        replaced=$(replaced_path "$path")
        set_aside "$path" "$replaced"
        echo "$replaced"
      fi
    done
    if is_volume "$directory"; then
      mkdir "$directory"
    fi
  done
}

step_install() {
  local directory
  for directory in "$@"; do
    relocate "$(work_directory "$directory")/data" "$directory"
    sync -f "$(dirname "$directory")"
    remove_work_directories "$directory"
  done
}

# Takes units.
step_release() {
  # A restore that version 0.4.0 has left comes here without the step "sync".
  sync
  remove_guards "$@"
}

step_discard() {
  local directory
  for directory in "$@"; do
    remove_work_directories "$directory"
  done
}

case $STEP in
  lock) hold_machine_lock 45 'another restore or move with data is under way: wait for its end' ;;
  snapshots) step_snapshots "$@" ;;
  prepare) exclusively step_prepare "$@" ;;
  download) exclusively step_download "$@" ;;
  guard) exclusively step_guard "$@" ;;
  set-aside) exclusively step_set_aside "$@" ;;
  install) exclusively step_install "$@" ;;
  sync) sync ;;
  release) exclusively step_release "$@" ;;
  discard) exclusively step_discard "$@" ;;
  *) fail "unknown step: $STEP" ;;
esac
