# shellcheck shell=bash
# The steps of `musterctl data restore`, which run as root on the machine that gets the data.
# Needs the other files that restore-script.ts names.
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
  local directory=$1 public private path work saved staged
  public=$(public_path "$directory")
  private=$(private_path "$directory")
  for path in "$public" "$private"; do
    work=$(work_directory "$path")
    saved=$(cat "$work/path-in-snapshot" 2>/dev/null || echo /data)
    for staged in "$work/data" "$work$public" "$work$private" "$work$saved"; do
      if has_image "$staged"; then
        remove_mount_point "$staged"
      fi
    done
    rm -rf --one-file-system "$work"
  done
}

# Frees one path of a directory. Prints the new path of its data, if it has any.
clear_path() {
  local path=$1 replaced
  if [[ -L $path ]]; then
    rm "$path"
  elif ! has_image "$path" && is_empty "$path"; then
    remove_mount_point "$path"
  else
    replaced=$(replaced_prefix "$path")$ATTEMPT_ID
    # An attempt that is undone sets the same path aside twice.
    while [[ -e $replaced ]]; do
      replaced+=-2
    done
    if [[ -L $(incomplete_marker "$path") ]]; then
      mark_incomplete "$replaced"
    fi
    set_aside "$path" "$replaced"
    echo "$replaced"
  fi
  unmark_incomplete "$path"
}

# Prints the inode and the birth time of a directory or an image, which no rename changes.
# Prints "none" if the path has no data.
identity_of() {
  local path=$1
  if has_image "$path"; then
    path=$(image_file "$path")
  elif [[ -L $path ]] || { [[ ! -f $path ]] && is_empty "$path"; }; then
    echo none
    return
  fi
  stat -c %i.%W "$path"
}

# Prints where the data are now that once had this path and identity. Some file systems change
# inodes at a reboot, so a birth before this boot is enough if no other candidate has the same.
find_original() {
  local identity=$1 path=$2 birth=${1#*.} candidate found booted
  local -a same_birth=()
  booted=$(stat -c %Y /proc/1)
  for candidate in "$path" "$(replaced_prefix "$path")"* "$path".moved-*; do
    found=$(identity_of "$candidate")
    if [[ $found == "$identity" ]]; then
      echo "$candidate"
      return
    elif [[ ${found#*.} == "$birth" ]] && ((birth > 0 && birth < booted)); then
      same_birth+=("$candidate")
    fi
  done
  ((${#same_birth[@]} == 1)) || fail "the old data of $path are gone"
  echo "${same_birth[0]}"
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

assert_repository_answers() {
  local reason
  if reason=$(contact --no-lock cat config); then
    return 0
  fi
  says_no_repository "$reason" || fail "cannot open the repository: $reason"
  fail 'the storage has no backup of this unit.' \
    "If there should be one, check the unit's name and the storage's location. restic says: $reason"
}

step_snapshots() {
  local unit=$1
  use_unit_repository "$unit"
  assert_repository_answers
  exec restic --no-lock snapshots --json
}

step_dump() {
  local unit=$1 snapshot=$2 path=$3
  use_unit_repository "$unit"
  exec restic --no-lock dump -q "$snapshot" "$path"
}

# Takes the total size in KiB with and without the holes of sparse files, before the directories.
step_prepare() {
  local bytes=$(($1 * 1024)) sparse_bytes=$(($2 * 1024)) directory
  shift 2
  if restic_has restore --sparse; then
    bytes=$sparse_bytes
  fi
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

# With the extent "partial", unreadable files are no error, and each gets a line "damaged PATH".
restore_files() {
  local unit=$1 snapshot=$2 path=$3 target=$4 extent=$5 errors reporter status=0
  local -a restore=(restore --verify --target "$target" --include "$path" "$snapshot")
  if restic_has restore --sparse; then
    restore+=(--sparse)
  fi
  # The reporter must not inherit the lock.
  (report_size_forever "$target$path") 8>&- &
  reporter=$!
  errors=$(watched "$PATIENCE" --no-lock "${restore[@]}" 2>&1 >/dev/null) || status=$?
  kill "$reporter"
  ((status != 0)) || return 0
  [[ ! -s $WORK/stalled ]] || fail "the download has failed: $(last_reason)"
  if grep -qiE 'no space left|quota exceeded' <<<"$errors"; then
    fail "there is no space left for $path: make room, or raise DiskMax="
  fi
  assert_repository_answers
  request_verification "$unit"
  # restic says this if it has skipped files, and has gone on to the end.
  [[ $errors == *'Fatal: There were '* && -d $target$path ]] || fail "$errors"
  if [[ $extent != partial ]]; then
    fail "$errors"$'\n''Choose another --snapshot, or say --partial to take what is readable.'
  fi
  sed -nE 's/^ignoring error for (([^:]|:[^ ])*): .*/damaged \1/p' <<<"$errors" | sort -u
}

# Prints from time to time how many KiB have arrived. `bytes` is the size of DiskMax=, or 0.
step_download() {
  local unit=$1 snapshot=$2 path_in_snapshot=$3 directory=$4 bytes=$5 snapshot_bytes=$6 extent=$7
  local work download present_bytes
  use_unit_repository "$unit"
  # The watchdog's files are in memory, because the download may fill the disk.
  WORK=$(mktemp -d /run/muster-restore.XXXXXX)
  trap 'rm -rf "$WORK"' EXIT
  work=$(work_directory "$directory")
  download=$work$path_in_snapshot
  mkdir -m 700 "$work"
  echo "$path_in_snapshot" >"$work/path-in-snapshot"
  present_bytes=$(image_bytes "$directory")
  if ((present_bytes > bytes)); then
    bytes=$present_bytes
  fi
  if ((bytes > 0)); then
    create_image "$download" "$bytes"
    mount_image "$download"
  fi
  if ((bytes > 0 && snapshot_bytes > bytes * 3 / 4)) && ! restic_has restore --sparse; then
    # This restic fills the holes of sparse files, which may then not fit into the image.
    assert_room "$work" "$snapshot_bytes"
    restore_files "$unit" "$snapshot" "$path_in_snapshot" "$work/filled" "$extent"
    cp -aT --sparse=always "$work/filled$path_in_snapshot" "$download"
    rm -rf "$work/filled"
  else
    restore_files "$unit" "$snapshot" "$path_in_snapshot" "$work" "$extent"
  fi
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
  local directory path
  for directory in "$@"; do
    for path in "$(public_path "$directory")" "$(private_path "$directory")"; do
      clear_path "$path"
    done
    if is_volume "$directory"; then
      mkdir "$directory"
    fi
  done
}

step_install() {
  local directory
  for directory in "$@"; do
    mark_incomplete "$directory"
    relocate "$(work_directory "$directory")/data" "$directory"
    sync -f "$(dirname "$directory")"
    remove_work_directories "$directory"
  done
}

# The restored data are complete now, including a dump that was loaded into them.
step_sync() {
  local directory
  sync
  for directory in "$@"; do
    unmark_incomplete "$(public_path "$directory")"
    unmark_incomplete "$(private_path "$directory")"
  done
  sync
}

# Takes units.
step_release() {
  # An unfinished restore that version 0.4.0 has stored comes here without the step "sync".
  sync
  remove_guards "$@"
}

step_discard() {
  local directory
  for directory in "$@"; do
    remove_work_directories "$directory"
  done
}

# Whether a directory that had data at the unit's last start has none now.
has_lost_directory() {
  local marker=$MARKER_DIRECTORY/$1 directory private
  [[ -e $marker ]] || return 1
  while read -r _ directory; do
    private=$(private_path "$directory")
    if [[ $(identity_of "$directory") == none && $(identity_of "$private") == none ]]; then
      return 0
    fi
  done <"$marker"
  return 1
}

step_is_guarded() {
  local unit=$1
  if [[ -e $(guard_file "$unit") ]]; then
    echo yes
  fi
}

# Takes the unit before the directories. Prints "IDENTITY PATH" for both paths of each directory.
step_identify() {
  local unit=$1 directory path identity
  shift
  # A unit that waits for its data may have an empty image.
  if [[ -e $MARKER_DIRECTORY/$unit.waiting ]] || has_lost_directory "$unit"; then
    return 0
  fi

  for directory in "$@"; do
    for path in "$(public_path "$directory")" "$(private_path "$directory")"; do
      # Whoever has ended a restore by force and removed its guard has accepted these data.
      unmark_incomplete "$path"
      identity=$(identity_of "$path")
      echo "$identity $path"
    done
  done
}

# Takes the name of a copy, such as moved-ID, before the directories. Prints lines like "identify".
step_identify_copy() {
  local name=$1 directory path copy identity
  shift
  for directory in "$@"; do
    assert_plain_directory "$directory"
    for path in "$(public_path "$directory")" "$(private_path "$directory")"; do
      copy=$path.$name
      if [[ $name == replaced-* ]]; then
        copy=$(replaced_prefix "$path")${name#replaced-}
      fi
      [[ ! -L $(incomplete_marker "$copy") ]] || fail "$copy is incomplete"
      identity=$(identity_of "$copy")
      echo "$identity $path"
    done
  done
}

# Takes the lines of the step "identify".
step_assert_kept() {
  local line original
  for line in "$@"; do
    [[ $line != 'none '* ]] || continue
    original=$(find_original "${line%% *}" "${line#* }")
    [[ ! -L $(incomplete_marker "$original") ]] || fail "$original is incomplete"
  done
}

# Takes the lines of the step "identify". Prints the new paths of the data that it replaces.
step_put_back() {
  local line identity path original
  step_assert_kept "$@"
  for line in "$@"; do
    identity=${line%% *}
    path=${line#* }
    if [[ $identity == none ]]; then
      [[ -L $path ]] || clear_path "$path"
    else
      original=$(find_original "$identity" "$path")
      [[ $original != "$path" ]] || continue
      if [[ ! -d $(dirname "$path") ]]; then
        create_if_volume "$path" >/dev/null
      fi
      clear_path "$path"
      put_back "$original" "$path"
    fi
    if is_volume "$path"; then
      mkdir -p "$path"
    fi
  done
}

case $STEP in
  lock) hold_machine_lock 45 'another restore or move with data is under way: wait for its end' ;;
  snapshots) step_snapshots "$@" ;;
  dump) step_dump "$@" ;;
  prepare) exclusively step_prepare "$@" ;;
  download) exclusively step_download "$@" ;;
  guard) exclusively step_guard "$@" ;;
  set-aside) exclusively step_set_aside "$@" ;;
  install) exclusively step_install "$@" ;;
  mark-started) mark_started "$@" ;;
  sync) step_sync "$@" ;;
  release) exclusively step_release "$@" ;;
  discard) exclusively step_discard "$@" ;;
  is-guarded) step_is_guarded "$@" ;;
  identify) exclusively step_identify "$@" ;;
  identify-copy) exclusively step_identify_copy "$@" ;;
  assert-kept) exclusively step_assert_kept "$@" ;;
  put-back) exclusively step_put_back "$@" ;;
  list-markers) list_markers "$@" ;;
  copy-markers) copy_markers "$@" ;;
  fingerprint) print_fingerprints "$@" ;;
  list-crashed) print_crashed_units "$@" ;;
  log) print_last_log_lines "$@" ;;
  *) fail "unknown step: $STEP" ;;
esac
