# shellcheck shell=bash
# The steps of `musterctl move`, which run as root. Needs directories.sh, locks.sh,
# markers.sh and start-check.sh.
# Arguments: the move's id, the step, and directories unless the step's function says otherwise.
#
# On the target, each directory has a work directory beside it, so that a rename installs the copy.
# No step deletes anything outside a work directory, except an empty directory or systemd's link.

readonly MOVE_ID=$1 STEP=$2
shift 2
# On the source, this file has the metadata digest from the time when the units had stopped.
readonly REMEMBERED_FILE=/run/muster-move.$MOVE_ID

work_directory() {
  sibling_path .muster-move- "$1"
}

staged_copy() {
  echo "$(work_directory "$1")/data"
}

staged_digest_file() {
  echo "$(work_directory "$1")/$MOVE_ID"
}

content_digest() {
  tar -c --format=gnu --sort=name --numeric-owner -C "$1" . | b2sum
}

require_rsync() {
  command -v rsync >/dev/null || fail 'rsync is missing: install it'
}

is_unchanged() {
  [[ ! -e $REMEMBERED_FILE || $(metadata_digest "$@") == "$(cat "$REMEMBERED_FILE")" ]]
}

# A copy that this move has installed becomes a staged one again, unless it has changed since.
uninstall() {
  local directory=$1 staged digest_file
  staged=$(staged_copy "$directory")
  digest_file=$(staged_digest_file "$directory")
  mount_image "$directory"
  mount_image "$staged"
  [[ -d $directory && ! -e $staged && -e $digest_file ]] || return 0
  [[ $(content_digest "$directory") == "$(cat "$digest_file")" ]] || return 0
  relocate "$directory" "$staged"
  if is_volume "$directory"; then
    mkdir "$directory"
  fi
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

# Steps on the source

# Prints for each directory that exists: KiB on disk, apparent KiB, bytes of its image, real path.
step_locate() {
  local directory path
  require_rsync
  for directory in "$@"; do
    path=$(locate_data "$directory")
    if has_vanished "$directory" "$path"; then
      fail "the data in $directory are missing: put them back, or see musterctl data restore --help"
    fi
    [[ -n $path ]] || continue
    # The leading zeros make a number of a size that could not be measured.
    printf '0%s\t0%s\t%s\t%s\n' \
      "$(size_in_kib "$path")" \
      "$(size_in_kib --apparent-size "$path")" \
      "$(image_bytes "$path")" \
      "$path"
  done
}

# Takes rsync's options and its source. The stand-in for a remote shell prints the receiver's
# command line, and then joins rsync to this script's input (3) and output (4).
step_send() {
  local remote_shell="sh -c 'echo \$* >&4; exec 5<&0; cat <&5 >&4 & exec cat <&3' -"
  exec 3<&0 4>&1 >&2
  exec rsync -e "$remote_shell" --blocking-io "$@" x:.
}

step_remember() {
  metadata_digest "$@" >"$REMEMBERED_FILE"
}

step_digest() {
  local directory
  for directory in "$@"; do
    content_digest "$directory"
  done
}

step_assert_unchanged() {
  is_unchanged "$@" || fail "something has written to $* after the units stopped"
}

retire_directory() {
  local directory=$1 retired=$1.moved-$MOVE_ID public
  if [[ ! -e $retired ]] && [[ -d $directory || -e $(image_file "$directory") ]]; then
    set_aside "$directory" "$retired"
  fi
  if is_volume "$directory"; then
    mkdir -p "$directory"
  fi
  public=$(public_path "$directory")
  if [[ -L $public ]]; then
    rm "$public"
  fi
}

# Prints the directories that keep their names, as on a read-only disk.
step_retire() {
  local directory
  if ! is_unchanged "$@"; then
    fail "something has written to $* after the units stopped;" \
      'the copy lacks that, and a plain move returns to these data'
  fi
  rm -f "$REMEMBERED_FILE"
  for directory in "$@"; do
    # A failure ends only this background job. In a condition, it would not even end that.
    retire_directory "$directory" &
    wait $! || [[ -e $directory.moved-$MOVE_ID ]] || echo "$directory"
  done
}

# The directories have their old names if the source was unreachable when it should retire them.
step_assert_kept() {
  local directory
  for directory in "$@"; do
    [[ -e $directory.moved-$MOVE_ID ]] || has_image "$directory" || ! is_empty "$directory" ||
      fail "$directory.moved-$MOVE_ID is gone"
  done
}

step_put_back() {
  local directory retired
  for directory in "$@"; do
    retired=$directory.moved-$MOVE_ID
    [[ -e $retired ]] || continue
    ! has_image "$directory" || fail "$directory has another image by now"
    vacate "$directory"
    put_back "$retired" "$directory"
  done
  # The renames would count as writes, if the directories have to be retired again.
  rm -f "$REMEMBERED_FILE"
}

# Steps on the target

step_stage_image() {
  local directory=$1 bytes=$2 staged
  staged=$(staged_copy "$directory")
  make_root_only_directory /var/lib/private
  make_root_only_directory "$(work_directory "$directory")"
  uninstall "$directory"
  if ! has_image "$staged"; then
    create_image "$staged" "$bytes"
    mount_image "$staged"
  fi
}

# Takes the total size in KiB before the directories. The disk needs room for a tenth more.
step_stage() {
  local needed_kib=$(($1 * 11 / 10)) directory work staged_kib free_kib missing_kib
  shift
  require_rsync
  make_root_only_directory /var/lib/private
  for directory in "$@"; do
    work=$(work_directory "$directory")
    create_if_volume "$directory"
    make_root_only_directory "$work"
    uninstall "$directory"
    mkdir -p "$(staged_copy "$directory")"
    staged_kib=$(size_in_kib "$work")
    needed_kib=$((needed_kib - staged_kib))
  done
  for directory in "$@"; do
    free_kib=$(df -k --output=avail "$(work_directory "$directory")" | tail -n 1)
    missing_kib=$((needed_kib - free_kib))
    if ((missing_kib >= 0)); then
      fail "the disk of $directory lacks $((missing_kib / 1024 + 1)) MiB: make room"
    fi
  done
}

step_assert_vacant() {
  local directory path
  for directory in "$@"; do
    assert_plain_directory "$directory"
    for path in "$(private_path "$directory")" "$directory"; do
      if has_image "$path"; then
        fail "$path already has an image: unmount it, and rename $(image_file "$path")"
      fi
      is_empty "$path" ||
        fail "$path already has data, which may be the only copy of some writes:" \
          'see "musterctl data status", and rename the directory, or use these data with --without-data'
    done
  done
}

# Takes one directory, and then rsync's options.
step_receive() {
  local staged
  staged=$(staged_copy "$1")
  shift
  exec rsync --server "$@" . "$staged/"
}

# rsync never separates hard links at the target, and writes through them.
step_unlink_staged() {
  local directory
  for directory in "$@"; do
    find "$(staged_copy "$directory")" ! -type d -links +1 -delete
  done
}

# Takes units. A restore that failed here may have been finished on another machine.
# The note lets musterd find a copy that the pin never reaches, as after a power cut.
step_release() {
  local unit
  make_root_only_directory /var/lib/.muster-received
  for unit in "$@"; do
    touch "/var/lib/.muster-received/$unit"
    if [[ -e $(guard_file "$unit") ]]; then
      remove_guards "$@"
    fi
  done
}

step_sync() {
  local directory
  for directory in "$@"; do
    sync -f "$(staged_copy "$directory")"
  done
}

step_digest_staged() {
  local directory
  for directory in "$@"; do
    content_digest "$(staged_copy "$directory")" | tee "$(staged_digest_file "$directory")"
  done
}

step_install() {
  local directory
  for directory in "$@"; do
    sync -f "$(work_directory "$directory")"
    vacate "$directory"
    relocate "$(staged_copy "$directory")" "$directory"
    sync -f "$(dirname "$directory")"
  done
}

step_assert_installed() {
  local directory
  for directory in "$@"; do
    if [[ ! -d $directory || -e $(staged_copy "$directory") ]]; then
      fail "$directory was not copied to the end"
    fi
  done
}

step_discard() {
  local directory staged
  for directory in "$@"; do
    staged=$(staged_copy "$directory")
    uninstall "$directory"
    if has_image "$staged"; then
      remove_mount_point "$staged"
    fi
    rm -rf "$(work_directory "$directory")"
  done
}

step_clean() {
  local directory
  for directory in "$@"; do
    rm -rf "$(work_directory "$directory")"
  done
}

case $STEP in
  lock) hold_machine_lock 10 'another move with data is under way: wait for its end' ;;
  locate) step_locate "$@" ;;
  send) step_send "$@" ;;
  remember) step_remember "$@" ;;
  digest) step_digest "$@" ;;
  assert-unchanged) step_assert_unchanged "$@" ;;
  retire) step_retire "$@" ;;
  assert-kept) step_assert_kept "$@" ;;
  put-back) step_put_back "$@" ;;
  stage-image) step_stage_image "$@" ;;
  stage) step_stage "$@" ;;
  assert-vacant) step_assert_vacant "$@" ;;
  receive) step_receive "$@" ;;
  unlink-staged) step_unlink_staged "$@" ;;
  release) step_release "$@" ;;
  sync) step_sync "$@" ;;
  digest-staged) step_digest_staged "$@" ;;
  install) step_install "$@" ;;
  list-markers) list_markers "$@" ;;
  copy-markers) copy_markers "$@" ;;
  assert-installed) step_assert_installed "$@" ;;
  discard) step_discard "$@" ;;
  clean) step_clean "$@" ;;
  fingerprint) print_fingerprints "$@" ;;
  list-crashed) print_crashed_units "$@" ;;
  log) print_last_log_lines "$@" ;;
  *) fail "unknown step: $STEP" ;;
esac
