# shellcheck shell=bash
# Functions for the data directories of units. Every data script begins with this file.
set -euo pipefail
shopt -s inherit_errexit

fail() {
  echo "$*" >&2
  exit 1
}

require_program() {
  local program=$1 package=$2
  command -v "$program" >/dev/null || fail "$program is missing: install the package $package"
}

# With DynamicUser=, a state directory is in /var/lib/private, and its public path is a link to it.
# These two functions take either path.
public_path() {
  local path=$1
  if [[ $path == /var/lib/private/* ]]; then
    path=/var/lib/${path#/var/lib/private/}
  fi
  echo "$path"
}

private_path() {
  local path
  path=$(public_path "$1")
  if [[ $path == /var/lib/* ]]; then
    path=/var/lib/private/${path#/var/lib/}
  fi
  echo "$path"
}

# Prints the path with a prefix before its last component.
sibling_path() {
  local prefix=$1 path=$2
  echo "$(dirname "$path")/$prefix$(basename "$path")"
}

make_root_only_directory() {
  # shellcheck disable=SC2174 # Missing parents are meant to get the usual mode.
  mkdir -p -m 700 "$1"
}

# Takes the arguments of du. Its errors are ignored, because the files of a running unit may vanish.
size_in_kib() {
  du -sk "$@" 2>/dev/null | cut -f1 || true
}

# Prints a hash that changes whenever something writes to the directories. It reads no contents.
metadata_digest() {
  find "$@" -printf '%p %s %C@\0' | LC_ALL=C sort -z | b2sum
}

# A missing directory counts as empty, and one that cannot be read does not.
is_empty() {
  local directory=$1 files
  [[ -e $directory ]] || return 0
  files=$(ls -A "$directory") || return 1
  [[ -z $files ]]
}

# Fails unless the disk has room for a new file, and another 512 MiB for etcd and the other units.
assert_room() {
  local path=$1 bytes=$2 parent free_mib missing_mib
  parent=$(dirname "$path")
  # The df of the Rust coreutils has no option -m.
  free_mib=$(df -B1M --output=avail "$parent" | tail -n 1)
  missing_mib=$((bytes / 1048576 + 512 - free_mib))
  ((missing_mib <= 0)) || fail "the disk of $parent lacks $missing_mib MiB: make room"
}

# Volumes of podman

is_volume() {
  [[ $1 == /var/lib/containers/storage/volumes/*/_data ]]
}

volume_name() {
  basename "$(dirname "$1")"
}

create_if_volume() {
  local directory=$1
  if is_volume "$directory"; then
    podman volume create --ignore "$(volume_name "$directory")"
  fi
}

assert_volume_in_place() {
  local directory=$1 name
  local location='{{.Mountpoint}}{{index .Options "device"}}'
  name=$(volume_name "$directory")
  podman volume exists "$name" || return 0
  [[ $(podman volume inspect -f "$location" "$name") == "$directory" ]] ||
    fail "podman keeps the volume $name elsewhere: copy the data by hand"
}

# Disk images of DiskMax=. The functions take the directory on which the image is mounted.

image_file() {
  sibling_path .muster-disk- "$1"
}

has_image() {
  [[ -e $(image_file "$1") ]]
}

image_bytes() {
  local directory=$1
  if has_image "$directory"; then
    stat -c %s "$(image_file "$directory")"
  else
    echo 0
  fi
}

# The whole size is allocated, so that a full disk cannot damage the file system in the image.
create_image() {
  local directory=$1 bytes=$2 parent draft
  parent=$(dirname "$directory")
  draft=$(sibling_path .muster-draft- "$directory")
  require_program mkfs.ext4 e2fsprogs
  mkdir -p "$parent"
  rm -f "$draft"
  assert_room "$directory" "$bytes"
  (
    umask 077
    fallocate -l "$bytes" "$draft"
  )
  mkfs.ext4 -q -T default -m 0 -E nodiscard,lazy_itable_init=0 "$draft" >/dev/null
  debugfs -w -R 'rmdir lost+found' "$draft" &>/dev/null
  # mkfs may have punched holes.
  fallocate -l "$bytes" "$draft"
  sync "$draft"
  mv -T "$draft" "$(image_file "$directory")"
  sync "$parent"
}

# Does nothing if the directory has no image, or is already mounted.
mount_image() {
  local directory=$1 image
  if ! has_image "$directory" || mountpoint -q "$directory"; then
    return 0
  fi
  image=$(image_file "$directory")
  is_empty "$directory" || fail "$directory has files that its image would hide: move them away"
  mkdir -p "$directory"
  # The bare mount point is immutable, so that nothing is written there if the image is unmounted.
  chattr +i "$directory" 2>/dev/null || true
  # The last two options keep holes from being punched into the image.
  mount -t ext4 -o loop,nodev,nosuid,noinit_itable,X-fstrim.notrim "$image" "$directory" ||
    fail "cannot mount $image: check it with e2fsck"
}

# Unmounts and removes a directory, if it exists. Fails if it has files outside an image.
remove_mount_point() {
  local directory=$1
  if mountpoint -q "$directory"; then
    sync -f "$directory"
    umount -l "$directory"
  fi
  if [[ -d $directory ]]; then
    chattr -i "$directory" 2>/dev/null || true
    rmdir "$directory"
  fi
}

# Directories with or without an image

# Fails if a link, a mount or podman puts some of the data elsewhere. Takes the public path.
assert_plain_directory() {
  local directory=$1 private mount
  if is_volume "$directory"; then
    assert_volume_in_place "$directory"
  fi
  private=$(private_path "$directory")
  if [[ -L $private ]] ||
    [[ -L $directory && $(readlink -m "$directory") != "$(readlink -m "$private")" ]]; then
    fail "$directory is a symbolic link: copy the data by hand"
  fi
  while read -r _ _ _ _ mount _; do
    if [[ $mount == "$directory" || $mount == "$private" ]] && has_image "$mount"; then
      continue
    fi
    if [[ $mount/ == "$directory"/* || $mount/ == "$private"/* ]]; then
      fail "$mount is a mount point: copy the data by hand"
    fi
  done </proc/self/mountinfo
}

# Takes a public path, and mounts its image. Prints the path that has the data, if there is one.
locate_data() {
  local public=$1 private
  private=$(private_path "$public")
  assert_plain_directory "$public" >&2
  mount_image "$public" >&2
  mount_image "$private" >&2
  if [[ -d $public && -d $private && ! $public -ef $private ]]; then
    fail "both $public and $private exist: remove the unused one"
  elif [[ -d $private ]]; then
    echo "$private"
  elif [[ -d $public ]]; then
    echo "$public"
  fi
}

# While this link exists, the data beside it are half restored or half removed.
incomplete_marker() {
  sibling_path .muster-incomplete- "$1"
}

mark_incomplete() {
  local marker
  marker=$(incomplete_marker "$1")
  # A link needs no block of a full disk, and is never created through another link.
  [[ -L $marker ]] || ln -sT incomplete "$marker"
  sync -f "$(dirname "$marker")"
}

# Prints how the paths begin at which the replaced data of a directory are kept.
replaced_prefix() {
  local path=$1
  if is_volume "$path"; then
    # "podman volume rm" would delete them inside the volume's directory.
    path=/var/lib/containers/storage/$(volume_name "$path")
  fi
  echo "$path.replaced-"
}

unmark_incomplete() {
  rm -f "$(incomplete_marker "$1")"
}

# Removes systemd's link and empty directories from both paths of a state directory.
vacate() {
  local directory=$1 path
  for path in "$(public_path "$directory")" "$(private_path "$directory")"; do
    if [[ -L $path ]]; then
      rm "$path"
    else
      remove_mount_point "$path"
    fi
    unmark_incomplete "$path"
  done
}

# Renames a directory. If it is on an image, the image file gets the new name.
set_aside() {
  local from=$1 to=$2
  if has_image "$from"; then
    remove_mount_point "$from"
    mv -T "$(image_file "$from")" "$to"
  else
    mv -T "$from" "$to"
  fi
}

# Reverses set_aside. Nothing may be at the old path.
put_back() {
  local from=$1 to=$2
  if [[ -d $from ]]; then
    mv -T "$from" "$to"
  else
    mv -T "$from" "$(image_file "$to")"
  fi
  sync -f "$(dirname "$to")"
}

# Renames a directory. If it is on an image, that is mounted under the new name.
relocate() {
  local from=$1 to=$2
  if has_image "$from"; then
    set_aside "$from" "$(image_file "$to")"
    mount_image "$to"
  else
    mv -T "$from" "$to"
  fi
}
