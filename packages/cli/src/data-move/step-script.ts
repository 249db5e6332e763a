import { podmanVolumePath } from '@muster/core';

/**
 * The bash script that runs as root on both machines. Its arguments are the move's id, a step, and
 * directories. Each directory has a work directory beside it, so that a rename installs the copy.
 * No step deletes anything outside a work directory, except an empty directory or systemd's link.
 */
export const dataMoveScript = String.raw`
set -euo pipefail
id=$1 step=$2; shift 2
state=/run/muster-move.$id hint=
fail() { echo "$*" >&2; exit 1; }
work() { echo "$(dirname "$1")/.muster-move-$(basename "$1")"; }
public() { echo "$1" | sed 's,^/var/lib/private/,/var/lib/,'; }
private() { public "$1" | sed 's,^/var/lib/,/var/lib/private/,'; }
digest() { tar -c --format=gnu --sort=name --numeric-owner -C "$1" . | b2sum; }
kib() { du -sk "$@" 2>/dev/null | cut -f1; }
listing() { find "$@" -printf '%p %s %C@\0' | LC_ALL=C sort -z | b2sum; }
is_volume() { [[ $1 == ${podmanVolumePath('*')} ]]; }
volume() { basename "$(dirname "$1")"; }
assert_plain() {
  if is_volume "$1" && podman volume exists "$(volume "$1")"; then
    [[ $(podman volume inspect -f '{{.Mountpoint}}{{index .Options "device"}}' "$(volume "$1")") == "$1" ]] ||
      fail "podman keeps the volume $(volume "$1") elsewhere: copy the data by hand"
  fi
  p=$(private "$1")
  [[ ! -L $p && (! -L $1 || $(readlink -m "$1") == "$(readlink -m "$p")") ]] ||
    fail "$1 is a symbolic link: copy the data by hand"
  while read -r _ _ _ _ mount _; do
    [[ $mount/ != "$1"/* && $mount/ != "$p"/* ]] || fail "$mount is a mount point: copy the data by hand"
  done </proc/self/mountinfo
}
# A copy that this move has installed becomes a staged one again, unless it has changed since.
uninstall() {
  w=$(work "$1")
  if [[ -d $1 && ! -e $w/data && -e $w/$id && $(digest "$1") == "$(cat "$w/$id")" ]]; then
    mv -T "$1" "$w/data"
    if is_volume "$1"; then mkdir "$1"; fi
  fi
}
case $step in
  lock)
    exec 9>/run/muster-move.lock
    flock -w 10 9 || fail 'another move with data is under way: wait for its end'
    echo locked; exec cat ;;
  locate)
    command -v rsync >/dev/null || fail 'rsync is missing: install it'
    for d; do
      assert_plain "$d"; p=$(private "$d")
      [[ ! -d $d || ! -d $p || $d -ef $p ]] || fail "both $d and $p exist: remove the unused one"
      if [[ -d $p ]]; then d=$p; elif [[ ! -d $d ]]; then continue; fi
      printf '0%s\t0%s\t%s\n' "$(kib "$d")" "$(kib --apparent-size "$d")" "$d"
    done ;;
  stage)
    command -v rsync >/dev/null || fail 'rsync is missing: install it'
    need=$(($1 * 11 / 10)); shift; mkdir -p -m 700 /var/lib/private
    for d; do
      if is_volume "$d"; then podman volume create --ignore "$(volume "$d")"; fi
      mkdir -p -m 700 "$(work "$d")"; uninstall "$d"; mkdir -p "$(work "$d")/data"
      need=$((need - $(du -sk "$(work "$d")" | cut -f1)))
    done
    for d; do
      lack=$((need - $(df -k --output=avail "$(work "$d")" | tail -n 1)))
      ((lack < 0)) || fail "the disk of $d lacks $((lack / 1024 + 1)) MiB: make room"
    done ;;
  assert-vacant)
    for d; do
      assert_plain "$d"
      for p in "$(private "$d")" "$d"; do
        [[ ! -e $p || -z $(ls -A "$p") ]] || fail "$p already has data: rename or remove it"
      done
    done ;;
  # The remote shell prints the receiver's command line, and then joins rsync to the run's streams.
  send)
    exec 3<&0 4>&1 >&2
    exec rsync -e "sh -c 'echo \$* >&4; exec 5<&0; cat <&5 >&4 & exec cat <&3' -" --blocking-io "$@" x:. ;;
  receive) d=$1; shift; exec rsync --server "$@" . "$(work "$d")/data/" ;;
  # rsync never separates hard links at the target, and writes through them.
  unlink-staged) for d; do find "$(work "$d")/data" ! -type d -links +1 -delete; done ;;
  sync) for d; do sync -f "$(work "$d")"; done ;;
  remember) listing "$@" >"$state" ;;
  digest) for d; do digest "$d"; done ;;
  digest-staged) for d; do digest "$(work "$d")/data" | tee "$(work "$d")/$id"; done ;;
  install)
    for d; do
      sync -f "$(work "$d")"
      for p in "$(public "$d")" "$(private "$d")"; do
        if [[ -L $p ]]; then rm "$p"; elif [[ -e $p ]]; then rmdir "$p"; fi
      done
      mv -T "$(work "$d")/data" "$d"; sync -f "$d"
    done ;;
  assert-installed)
    for d; do [[ -d $d && ! -e $(work "$d")/data ]] || fail "$d was not copied to the end"; done ;;
  assert-unchanged | retire)
    [[ $step != retire ]] || hint='; the copy lacks that, and a plain move returns to these data'
    [[ ! -e $state || $(listing "$@") == "$(cat "$state")" ]] ||
      fail "something has written to $* after the units stopped$hint"
    [[ $step == retire ]] || exit 0
    rm -f "$state"
    for d; do
      if [[ -d $d && ! -e $d.moved-$id ]]; then mv -T "$d" "$d.moved-$id"; fi
      if is_volume "$d"; then mkdir -p "$d"; fi
      if [[ -L $(public "$d") ]]; then rm "$(public "$d")"; fi
    done ;;
  discard) for d; do uninstall "$d"; rm -rf "$(work "$d")"; done ;;
  clean) for d; do rm -rf "$(work "$d")"; done ;;
esac
`;
