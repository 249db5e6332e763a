import { dataShellFunctions } from './shell-functions.ts';

/**
 * The bash script that runs as root on both machines. Its arguments are the move's id, a step, and
 * directories. Each directory has a work directory beside it, so that a rename installs the copy.
 * No step deletes anything outside a work directory, except an empty directory or systemd's link.
 */
export const dataMoveScript = String.raw`${dataShellFunctions}
id=$1 step=$2; shift 2
state=/run/muster-move.$id hint=
work() { echo "$(dirname "$1")/.muster-move-$(basename "$1")"; }
digest() { tar -c --format=gnu --sort=name --numeric-owner -C "$1" . | b2sum; }
# A copy that this move has installed becomes a staged one again, unless it has changed since.
uninstall() {
  w=$(work "$1"); attach "$1"; attach "$w/data"
  if [[ -d $1 && ! -e $w/data && -e $w/$id && $(digest "$1") == "$(cat "$w/$id")" ]]; then
    relocate "$1" "$w/data"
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
      locate "$d"; [[ $found ]] || continue
      printf '0%s\t0%s\t%s\t%s\n' "$(kib "$found")" "$(kib --apparent-size "$found")" "$(image_bytes "$found")" "$found"
    done ;;
  stage-image)
    mkdir -p -m 700 /var/lib/private "$(work "$1")"; uninstall "$1"
    if ! has_image "$w/data"; then create_image "$w/data" "$2"; attach "$w/data"; fi ;;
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
        ! has_image "$p" || fail "$p already has an image: unmount it, and rename $(image "$p")"
        is_empty "$p" || fail "$p already has data: rename or remove it"
      done
    done ;;
  # The remote shell prints the receiver's command line, and then joins rsync to the run's streams.
  send)
    exec 3<&0 4>&1 >&2
    exec rsync -e "sh -c 'echo \$* >&4; exec 5<&0; cat <&5 >&4 & exec cat <&3' -" --blocking-io "$@" x:. ;;
  receive) d=$1; shift; exec rsync --server "$@" . "$(work "$d")/data/" ;;
  # rsync never separates hard links at the target, and writes through them.
  unlink-staged) for d; do find "$(work "$d")/data" ! -type d -links +1 -delete; done ;;
  # A restore that failed here may have been finished on another machine.
  release) for unit; do if [[ -e $(guard "$unit") ]]; then release "$@"; fi; done ;;
  sync) for d; do sync -f "$(work "$d")/data"; done ;;
  remember) listing "$@" >"$state" ;;
  digest) for d; do digest "$d"; done ;;
  digest-staged) for d; do digest "$(work "$d")/data" | tee "$(work "$d")/$id"; done ;;
  install)
    for d; do
      sync -f "$(work "$d")"
      for p in "$(public "$d")" "$(private "$d")"; do
        if [[ -L $p ]]; then rm "$p"; else detach "$p"; fi
      done
      relocate "$(work "$d")/data" "$d"; sync -f "$(dirname "$d")"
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
      if [[ (-d $d || -e $(image "$d")) && ! -e $d.moved-$id ]]; then set_aside "$d" "$d.moved-$id"; fi
      if is_volume "$d"; then mkdir -p "$d"; fi
      if [[ -L $(public "$d") ]]; then rm "$(public "$d")"; fi
    done ;;
  discard) for d; do uninstall "$d"; if has_image "$w/data"; then detach "$w/data"; fi; rm -rf "$w"; done ;;
  clean) for d; do rm -rf "$(work "$d")"; done ;;
esac
`;
