# shellcheck shell=bash
# Creates, mounts and enlarges the image of DiskMax=. Needs directories.sh.
# Arguments: the step, the mount point, the size in bytes, and whether the unit runs (true or false).

readonly STEP=$1
shift
# musterd finds the images of this machine through this file.
readonly MOUNT_POINT_LIST=/var/lib/.muster-disks

exclusively() {
  exec 9>/run/muster-disk.lock
  flock 9
  "$@"
}

# Fails if the unit has data that it would no longer see with an image at this path.
assert_hides_no_data() {
  local directory=$1 path
  for path in "$(public_path "$directory")" "$(private_path "$directory")"; do
    if [[ $path != "$directory" ]] && has_image "$path"; then
      fail "its image belongs at $path: leave DynamicUser= as it was"
    fi
    if ! has_image "$directory" && ! is_empty "$path"; then
      fail "$(readlink -f "$path") already has data: stop the unit, rename the directory," \
        'wait until musterctl load succeeds, copy the files back with cp -a, and start the unit'
    fi
  done
}

step_mount() {
  local directory=$1 bytes=$2 is_running=$3
  assert_hides_no_data "$directory"
  if ! has_image "$directory"; then
    [[ $is_running == false ]] || fail 'its directory is in use: stop the unit, and start it again'
    assert_plain_directory "$(public_path "$directory")"
    make_root_only_directory /var/lib/private
    vacate "$directory"
    create_image "$directory" "$bytes"
  fi
  if ! grep -qsxF "$directory" "$MOUNT_POINT_LIST"; then
    # A full disk must not keep the unit from starting.
    echo "$directory" >>"$MOUNT_POINT_LIST" || true
  fi
  mount_image "$directory"
}

step_grow() {
  local directory=$1 bytes=$2 image device blocks present_bytes
  image=$(image_file "$directory")
  device=$(findmnt -nfo SOURCE "$directory")
  blocks=$(dumpe2fs -h "$device" 2>/dev/null | sed -n 's/^Block count: *//p')
  ((blocks * 4096 < bytes)) || return 0
  present_bytes=$(image_bytes "$directory")
  if ((bytes > present_bytes)); then
    assert_room "$directory" $((bytes - present_bytes))
    fallocate -l "$bytes" "$image"
  fi
  losetup -c "$device"
  resize2fs "$device" >/dev/null
  # The kernel clears the new inode tables by punching holes.
  fallocate -l "$bytes" "$image"
}

case $STEP in
  mount) exclusively step_mount "$@" ;;
  grow) exclusively step_grow "$@" ;;
  *) fail "unknown step: $STEP" ;;
esac
