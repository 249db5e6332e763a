import { dataScriptDirectory } from '@muster/core';
import { dataShellFunctions, resticShellFunctions } from './shell-functions.ts';

/**
 * The bash script of the jobs that `generateBackupUnits` writes. Its arguments are the cluster's id,
 * the unit, the method and the directories. A snapshot keeps the tag `draft` until it is known to be
 * complete, and no restore takes a draft.
 */
export const backupScript = String.raw`${dataShellFunctions}${resticShellFunctions}
set -f
cluster=$1 unit=$2 method=$3; shift 3
paths= has_data= tag=$(date +%s%N)
hold=muster-hold-$tag.service
is_in() { [[ $(systemctl show -p SubState --value "$1") =~ ^($2) ]]; }
for each in $MUSTER_JOBS; do while is_in "$each" start; do sleep 1; done; done
for d; do
  locate "$d"; paths+=" $found"
  is_empty "$found" || has_data=yes
done
[[ $has_data ]] || fail "$unit has no data on this machine, so there is nothing to back up"
# Snapshots expire only within their series, which ends when a directory is created anew.
# The inode counts only without a birth time, because some file systems change it at a reboot.
series=$({ cat /etc/machine-id; stat -c '%n %.9W %i' $paths | sed -E 's/( [1-9]\S*) \S+$/\1/'; } | b2sum -l 32 | cut -c -8)

open_repository "$unit"
if [[ $base != *:* ]]; then
  [[ $base == /* && -d $base ]] && ! grep -qx "$(stat -Lc %d "$base")" <<<"$(stat -c %d / /var/lib $paths)" ||
    fail "$base is no directory on another disk, so it would be lost with this machine: mount that disk and create the directory, or use a remote repository"
fi
if ! refusal=$(restic unlock 2>&1); then
  [[ $(timeout 60 restic -r "$base" --no-lock snapshots --json --path /cluster.backup 2>/dev/null) != *'"id"'* ]] ||
    fail "the secret also opens the backups of the cluster, which give root: use another repository and password"
  second=$(restic init 2>&1) || fail "cannot open the repository: $refusal"$'\n'"cannot create it either: $second"
fi

# Status 3 means that a file has vanished or cannot be read. A draft's id is hidden, because it changes.
copy() {
  status=0 tag=$((tag + 1))
  "$@" --host "$cluster" --tag "draft,$tag" $paths | sed -u '/^snapshot .* saved$/d' || status=$?
  ((status == 0 || status == 3))
}
dump() {
  local name=muster-dump-$tag$(sed 's/^[^@]*\(@.*\)\?\.service$/\1/' <<<"$unit").service status=0
  trap "systemctl stop $name; systemctl reset-failed $name 2>/dev/null || :; rm -f /run/systemd/system/$name" EXIT
  { cat "${dataScriptDirectory}/$unit.dump"; echo '[Service]'; systemctl show -p User "$unit"; } >"/run/systemd/system/$name"
  systemctl start -q "$name" || status=$?
  journalctl --sync; journalctl -q -o cat -n 20 -u "$name"
  ((status == 0)) || fail 'BackupCommand= has failed'
}
# Adds a unit to $restarted, after the active units that require it. systemd would restart those
# by itself, but it would also repeat the oneshots among them and among their requirements.
add_with_dependents() {
  local other
  [[ "$seen " != *" $1 "* ]] || return 0
  seen+=" $1"
  for other in $(systemctl show --value -p RequiredBy,RequisiteOf,BoundBy,ConsistsOf "$1"); do
    if systemctl -q is-active "$other" && [[ $(systemctl show --value -p Type "$other") != oneshot ]]; then add_with_dependents "$other"; fi
  done
  restarted+=" $1"
}
# The units are restarted, and systemd delays their start until the hold ends. It ends with this
# process at the latest, so they start again whatever fails.
stop_units() {
  local seen= restarted=
  for each in $MUSTER_SERVICES; do add_with_dependents "$each"; done
  systemd-run -q --no-block --collect -u "$hold" -p Type=oneshot -p TimeoutStartSec=30min \
    -p "Before=$restarted $MUSTER_JOBS" tail --pid=$$ -f /dev/null
  await() { until is_in "$@"; do ! is_in "$hold" 'dead|failed' || fail "$1 does not stop"; sleep 0.2; done; }
  until is_in "$hold" start; do sleep 0.2; done
  for each in $MUSTER_JOBS; do await "$each" 'dead|failed|auto-restart|exited'; done
  if [[ $restarted ]]; then echo "Stopping$restarted"; systemctl try-restart --no-block --job-mode=ignore-requirements $restarted; fi
  for each in $MUSTER_SERVICES; do await "$each" 'dead|failed|auto-restart'; done
}

if [[ $method == dump ]]; then dump; fi
# With the method "stopped", this copy uploads most of the data, and so shortens the downtime.
copy restic backup
if [[ $method == stopped ]]; then
  stop_units; before=$(listing $paths)
  copy timeout 30m restic backup || fail 'the copy has failed, or has taken more than 30 minutes'
  [[ $(listing $paths) == "$before" ]] || fail 'something has written to the data after the units stopped'
  systemctl stop "$hold"
else
  for _ in 1 2; do ((status == 0)) || copy restic backup; done
fi
((status == 0)) || fail 'restic could not read all files'

size=$({ kib -c --apparent-size $paths || :; } | tail -n 1)
restic tag -q --host "$cluster" --tag "$tag" --set "series=$series,method=$method,kib=$size,run=$tag"
# "restic tag" also ends with status 0 if it could not change the snapshot.
id=$(restic snapshots --json --tag "run=$tag" | grep -oP '"id":"\K\w{8}') || fail 'the snapshot could not be marked as complete'
drafts=$(restic snapshots --json --host "$cluster" --tag draft | { grep -oP '"id":"\K\w+' || :; })
[[ -z $drafts ]] || restic forget -q $drafts
restic forget -q --host "$cluster" --tag "series=$series" --keep-within 2d --keep-daily 14 --keep-monthly 12 --prune
[[ $method != live ]] || echo 'The files were copied while they could change, so they may be inconsistent.'
echo "$unit is backed up as the snapshot $id."
`;
