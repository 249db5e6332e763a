import { podmanVolumePath } from '@muster/core';

/** The image of `DiskMax=` lies beside its mount point, and its name begins so. */
export const diskImagePrefix = '.muster-disk-';

/** The bash functions for data directories that backups, restores, moves and `DiskMax=` share. */
export const dataShellFunctions = String.raw`
set -euo pipefail
fail() { echo "$*" >&2; exit 1; }
need() { command -v "$1" >/dev/null || fail "$1 is missing: install the package $2"; }
public() { echo "$1" | sed 's,^/var/lib/private/,/var/lib/,'; }
private() { public "$1" | sed 's,^/var/lib/,/var/lib/private/,'; }
kib() { du -sk "$@" 2>/dev/null | cut -f1; }
listing() { find "$@" -printf '%p %s %C@\0' | LC_ALL=C sort -z | b2sum; }
is_empty() { local files; [[ ! -e $1 ]] || { files=$(ls -A "$1") && [[ -z $files ]]; }; }
is_volume() { [[ $1 == ${podmanVolumePath('*')} ]]; }
volume() { basename "$(dirname "$1")"; }
image() { echo "$(dirname "$1")/${diskImagePrefix}$(basename "$1")"; }
has_image() { [[ -e $(image "$1") ]]; }
image_bytes() { if has_image "$1"; then stat -c %s "$(image "$1")"; else echo 0; fi; }
assert_plain() {
  local p mount
  if is_volume "$1" && podman volume exists "$(volume "$1")"; then
    [[ $(podman volume inspect -f '{{.Mountpoint}}{{index .Options "device"}}' "$(volume "$1")") == "$1" ]] ||
      fail "podman keeps the volume $(volume "$1") elsewhere: copy the data by hand"
  fi
  p=$(private "$1")
  [[ ! -L $p && (! -L $1 || $(readlink -m "$1") == "$(readlink -m "$p")") ]] ||
    fail "$1 is a symbolic link: copy the data by hand"
  while read -r _ _ _ _ mount _; do
    if [[ $mount == "$1" || $mount == "$p" ]] && has_image "$mount"; then continue; fi
    [[ $mount/ != "$1"/* && $mount/ != "$p"/* ]] || fail "$mount is a mount point: copy the data by hand"
  done </proc/self/mountinfo
}
# Sets $found to the real path of a state directory, or to nothing if it does not exist.
locate() {
  found=$(private "$1"); assert_plain "$1"; attach "$1"; attach "$found"
  [[ ! -d $1 || ! -d $found || $1 -ef $found ]] || fail "both $1 and $found exist: remove the unused one"
  if [[ -d $found ]]; then :; elif [[ -d $1 ]]; then found=$1; else found=; fi
}
# During a restore, this drop-in keeps a unit from starting whoever asks for it, also after a reboot.
guard() { echo "/etc/systemd/system/$1.d/muster-data-restore.conf"; }
release() {
  local unit
  for unit; do rm -f "$(guard "$unit")"; rmdir "$(dirname "$(guard "$unit")")" 2>/dev/null || :; done
  sync -f /etc/systemd/system; systemctl daemon-reload
}
# The margin of 512 MiB is left to etcd and the other units.
assert_room() {
  local lack=$(($2 / 1048576 + 512 - $(df -m --output=avail "$(dirname "$1")" | tail -n 1)))
  ((lack <= 0)) || fail "the disk of $(dirname "$1") lacks $lack MiB: make room"
}
# The whole size is allocated, so that a full disk cannot damage the file system in the image.
create_image() {
  local draft; draft=$(dirname "$1")/.muster-draft-$(basename "$1")
  need mkfs.ext4 e2fsprogs; mkdir -p "$(dirname "$1")"; rm -f "$draft"; assert_room "$1" "$2"
  (umask 077; fallocate -l "$2" "$draft")
  mkfs.ext4 -q -T default -m 0 -E nodiscard,lazy_itable_init=0 "$draft" >/dev/null
  debugfs -w -R 'rmdir lost+found' "$draft" &>/dev/null
  fallocate -l "$2" "$draft"; sync "$draft"; mv -T "$draft" "$(image "$1")"; sync "$(dirname "$1")"
}
# The bare mount point is immutable, so that nothing is written there if the image is unmounted.
# The last two options keep holes from being punched into the image.
attach() {
  if ! has_image "$1" || mountpoint -q "$1"; then return; fi
  is_empty "$1" || fail "$1 has files that its image would hide: move them away"
  mkdir -p "$1"; chattr +i "$1" 2>/dev/null || :
  mount -t ext4 -o loop,nodev,nosuid,noinit_itable,X-fstrim.notrim "$(image "$1")" "$1" ||
    fail "cannot mount $(image "$1"): check it with e2fsck"
}
detach() {
  if mountpoint -q "$1"; then sync -f "$1"; umount -l "$1"; fi
  if [[ -d $1 ]]; then chattr -i "$1" 2>/dev/null || :; rmdir "$1"; fi
}
# Renames a directory. If it is on an image, the image file gets the new name.
set_aside() { if has_image "$1"; then detach "$1"; mv -T "$(image "$1")" "$2"; else mv -T "$1" "$2"; fi; }
# Renames a directory. If it is on an image, that is mounted under the new name.
relocate() { if has_image "$1"; then set_aside "$1" "$(image "$2")"; attach "$2"; else mv -T "$1" "$2"; fi; }
`;

/** Each unit has a repository of its own, so that no two jobs create or lock the same one. */
export const resticShellFunctions = String.raw`
open_repository() {
  need restic restic
  [[ -v RESTIC_REPOSITORY && -v RESTIC_PASSWORD && $RESTIC_REPOSITORY && $RESTIC_PASSWORD ]] ||
    fail "the secret PROJECT-backup.env needs the lines RESTIC_REPOSITORY= and RESTIC_PASSWORD=, without the word export"
  base=$(sed 's,^local:,,; s,\(.\)/*$,\1,' <<<"$RESTIC_REPOSITORY")
  [[ -v HOME ]] || export HOME=/root
  export RESTIC_REPOSITORY=$base/$1 RESTIC_CACHE_DIR=/var/cache/muster-data RESTIC_PROGRESS_FPS=0.1
}
`;
