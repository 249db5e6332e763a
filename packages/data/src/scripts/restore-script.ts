import { dataShellFunctions, resticShellFunctions } from './shell-functions.ts';

/**
 * The bash script that runs as root on the machine that gets the data. Its arguments are the
 * attempt's id, a step, and those of the step. A directory is restored into a work directory beside
 * it, and installed by a rename. Only work directories, empty ones and systemd's links are deleted.
 */
export const dataRestoreScript = String.raw`${dataShellFunctions}${resticShellFunctions}
id=$1 step=$2; shift 2
work() { echo "$(dirname "$1")/.muster-restore-$(basename "$1")"; }
discard() {
  local p staged
  for p in "$(public "$1")" "$(private "$1")"; do
    for staged in "$(work "$p")"{/data,"$(public "$1")","$(private "$1")"}; do
      if has_image "$staged"; then detach "$staged"; fi
    done
    rm -rf --one-file-system "$(work "$p")"
  done
}
case $step in
  lock)
    exec 9>/run/muster-move.lock
    flock -w 45 9 || fail 'another restore or move with data is under way: wait for its end'
    echo locked; exec cat ;;
  snapshots)
    open_repository "$1"
    # With --json, restic's errors would be JSON too.
    restic --no-lock cat config >/dev/null || fail 'cannot open the repository, which the first backup creates'
    exec restic --no-lock snapshots --json ;;
esac
# A step of a musterctl that was killed may still be ending.
exec 8>/run/muster-restore.lock; flock 8
case $step in
  prepare)
    need=$(($1 * 1024)); shift; mkdir -p -m 700 /var/lib/private
    for d; do
      assert_plain "$(public "$d")"; discard "$d"
      if is_volume "$d"; then podman volume create --ignore "$(volume "$d")"; fi
      mkdir -p "$(dirname "$d")"
    done
    for d; do assert_room "$d" "$need"; done ;;
  download)
    open_repository "$1"; snapshot=$2 saved=$3 d=$4 bytes=$5; w=$(work "$d")
    mkdir -m 700 "$w"
    if (($(image_bytes "$d") > bytes)); then bytes=$(image_bytes "$d"); fi
    if ((bytes > 0)); then create_image "$w$saved" "$bytes"; attach "$w$saved"; fi
    (while sleep 2; do kib "$w$saved" || :; done) 8>&- &
    restic --no-lock restore --verify --target "$w" --include "$saved" "$snapshot" >/dev/null
    kill $!; relocate "$w$saved" "$w/data"; sync -f "$w" "$w/data" ;;
  guard)
    for unit; do
      mkdir -p "$(dirname "$(guard "$unit")")"
      printf '[Unit]\nAssertPathExists=!%s\n' "$(guard "$unit")" >"$(guard "$unit")"
    done
    sync -f /etc/systemd/system; systemctl daemon-reload
    for unit; do systemctl stop "$unit" 2>/dev/null || (($? == 5)) || fail "cannot stop $unit"; done ;;
  set-aside)
    for d; do
      for p in "$(public "$d")" "$(private "$d")"; do
        # "podman volume rm" would delete old data inside the volume's directory.
        old=$(sed 's,/storage/volumes/\([^/]*\)/_data$,/storage/\1,' <<<"$p").replaced-$id
        if [[ -L $p ]]; then rm "$p"
        elif ! has_image "$p" && is_empty "$p"; then detach "$p"
        else set_aside "$p" "$old"; echo "$old"; fi
      done
      if is_volume "$d"; then mkdir "$d"; fi
    done ;;
  install) for d; do relocate "$(work "$d")/data" "$d"; sync -f "$(dirname "$d")"; discard "$d"; done ;;
  release) sync; release "$@" ;;
  discard) for d; do discard "$d"; done ;;
esac
`;
