# shellcheck shell=bash
# The job of Backup=. Needs the other files that backup-script.ts names.
# Arguments: the cluster's id, the unit, the method (live, dump or stopped), and the directories.
# The method "live" pauses the units if it has to, unless the unit's file has BackupStop=no.
# MUSTER_SERVICES and MUSTER_JOBS name the services and the oneshots that write to the directories.
# MUSTER_EXCLUDES, if it is set, has the public paths of BackupExclude=.
# MUSTER_CONFINED is set for a project with limits.
# Jobs that earlier versions have stored call this script, so none of that may change.
# In place of a method, "verify" only verifies the repository, and "request-repair" with the
# argument "keep" or "forget" makes the next backup repair it.
#
# A snapshot keeps the tag "draft" until it is known to be complete, and no restore takes a draft.

# Lists of unit names are split into words, and are no patterns.
set -f

readonly CLUSTER=$1 UNIT=$2 METHOD=$3
shift 3
# Each copy of this run is tagged with one of the numbers that follow this one.
RUN_ID=$(date +%s%N)
readonly RUN_ID
readonly HOLD_UNIT=muster-hold-$RUN_ID.service
# restic ends with this status if a file has vanished or cannot be read.
readonly INCOMPLETE=3
# BackupCommand= waits this many seconds for the start of its unit to begin, and for it to end.
readonly START_DELAY_LIMIT=60 START_LIMIT=900
# Both restic and du take these options.
EXCLUDES=()
# These options make find skip the same paths.
PRUNED=()
for excluded in ${MUSTER_EXCLUDES:-}; do
  EXCLUDES+=("--exclude=$excluded" "--exclude=$(private_path "$excluded")")
  PRUNED+=(-path "$excluded" -prune -o -path "$(private_path "$excluded")" -prune -o)
done
readonly REPAIR_REQUEST=/run/muster-backup-$UNIT.repair
# This has the argument of "request-repair" during a repair.
REPAIR=
WORK=
# The method in the snapshot's tags. "live" marks a snapshot that may be inconsistent.
TAGGED_METHOD=$METHOD
# This says why a pause has not made the snapshot consistent.
INCONSISTENCY=

# Replaces the function of directories.sh, so that "musterctl status" gets the message too.
fail() {
  echo "$*" >&2
  [[ -z $WORK ]] || echo "$*" >"$WORK/failure"
  exit 1
}

machine_variable() {
  sed -n "s/^$1=\"\(.*\)\"$/\1/p" /run/muster/machine.env 2>/dev/null || true
}

# Succeeds unless musterd distrusts the wall clock, or that was set since musterd has looked at it.
is_clock_trusted() {
  local trusted uptime difference
  read -r trusted 2>/dev/null </run/muster/trusted-boot-time || return 0
  read -r uptime _ </proc/uptime || return 0
  difference=$((EPOCHSECONDS - ${uptime%.*} - trusted))
  ((${difference#-} <= 60))
}

begin() {
  [[ -z $(machine_variable MUSTER_TRIAL) ]] || fail 'this cluster is a test restore, which writes no backups'
  open_record "$UNIT"
}

# Takes the name under which a failure is recorded.
begin_work() {
  readonly FAILURE_FACT=$1
  begin
  WORK=$(mktemp -d /run/muster-backup.XXXXXX)
  trap clean_up EXIT
}

clean_up() {
  set +e
  if [[ -e $WORK/failure ]]; then
    mv "$WORK/failure" "$RECORD/$FAILURE_FACT"
  else
    rm -f "$RECORD/$FAILURE_FACT"
  fi
  rm -rf "$WORK"
  remove_dump_service
}

# The units

# `states` is a regular expression for the beginning of the unit's substate.
is_in_state() {
  local unit=$1 states=$2
  [[ $(systemctl show -p SubState --value "$unit") =~ ^($states) ]]
}

wait_for_running_jobs() {
  local job
  for job in $MUSTER_JOBS; do
    while is_in_state "$job" start; do
      sleep 1
    done
  done
}

wait_during_hold() {
  local unit=$1 states=$2
  until is_in_state "$unit" "$states"; do
    if is_in_state "$HOLD_UNIT" 'dead|failed'; then
      fail "$unit does not stop"
    fi
    sleep 0.2
  done
}

# Prints each service after the active units that require it. systemd would restart those by itself,
# but it would also repeat the oneshots among them and among their requirements.
list_units_to_restart() {
  local visited=' ' service

  visit() {
    local unit=$1 other
    [[ $visited != *" $unit "* ]] || return 0
    visited+="$unit "
    for other in $(systemctl show --value -p RequiredBy,RequisiteOf,BoundBy,ConsistsOf "$unit"); do
      systemctl -q is-active "$other" || continue
      [[ $(systemctl show --value -p Type "$other") != oneshot ]] || continue
      visit "$other"
    done
    printf '%s ' "$unit"
  }

  for service in $MUSTER_SERVICES; do
    visit "$service"
  done
}

# The units are restarted, and systemd delays their start until the hold unit ends. It ends with
# this process at the latest, so they start again whatever fails.
stop_units() {
  local names unit
  local -a restarted
  names=$(list_units_to_restart)
  read -ra restarted <<<"$names"
  systemd-run -q --no-block --collect -u "$HOLD_UNIT" -p Type=oneshot -p TimeoutStartSec=30min \
    -p "Before=${restarted[*]} $MUSTER_JOBS" tail --pid=$$ -f /dev/null
  until is_in_state "$HOLD_UNIT" start; do
    sleep 0.2
  done
  for unit in $MUSTER_JOBS; do
    wait_during_hold "$unit" 'dead|failed|auto-restart|exited'
  done
  if ((${#restarted[@]} > 0)); then
    echo "Stopping ${restarted[*]}"
    systemctl try-restart --no-block --job-mode=ignore-requirements "${restarted[@]}"
  fi
  for unit in $MUSTER_SERVICES; do
    wait_during_hold "$unit" 'dead|failed|auto-restart'
  done
}

# BackupCommand=

# The service has the unit's instance, so that specifiers mean the same in both.
dump_service_name() {
  if [[ $UNIT == *@* ]]; then
    echo "muster-dump-$RUN_ID@${UNIT#*@}"
  else
    echo "muster-dump-$RUN_ID.service"
  fi
}

remove_dump_service() {
  local service
  service=$(dump_service_name)
  [[ -e /run/systemd/system/$service ]] || return 0
  systemctl stop "$service"
  systemctl reset-failed "$service" 2>/dev/null || true
  rm -f "/run/systemd/system/$service"
}

# After a boot or a restore, the timer catches up on a missed run, perhaps before musterd has asked
# for the unit's start. The job's After= has no effect then. systemd cannot tell such a unit from
# one that was stopped on purpose, and some commands work without it, so the limits are no failure.
wait_for_start() {
  local waited limit
  [[ " $MUSTER_SERVICES " == *" $UNIT "* ]] || return 0

  for ((waited = 0; ; waited++)); do
    case $(systemctl show -p SubState --value "$UNIT") in
      dead* | auto-restart*) limit=$START_DELAY_LIMIT ;;
      condition | start*) limit=$START_LIMIT ;;
      *) return 0 ;;
    esac
    ((waited < limit)) || return 0
    ((waited > 0)) || echo "Waiting for $UNIT to start"
    sleep 1
  done
}

# The output may contain secrets, and readers see the failure in "musterctl status". So this takes
# only fixed phrases from it.
fail_with_dump_reason() {
  local service=$1 output=$2 status reason
  local phrases='No space left on device|Disk quota exceeded|Read-only file system|Permission denied'
  phrases+='|No such file or directory|Connection refused|command not found|Cannot allocate memory'
  status=$(systemctl show -p ExecMainStatus --value "$service")
  # The status is 0 if systemd could not even run the command.
  [[ $status != 0 ]] || status=
  reason=$(grep -oiE "$phrases" <<<"$output" | head -n 1) || true

  fail "BackupCommand= has failed${status:+ with status $status}${reason:+ ($reason)}." \
    "Its output is in the journal of the backup's job."
}

run_dump_service() {
  local service status=0 output
  service=$(dump_service_name)
  [[ -z ${MUSTER_CONFINED:-} ]] || assert_dump_is_confined "$UNIT"
  {
    cat "/run/muster-data/$UNIT.dump"
    echo '[Service]'
    [[ -n ${MUSTER_CONFINED:-} ]] || systemctl show -p User "$UNIT"
  } >"/run/systemd/system/$service"
  systemctl start -q "$service" || status=$?
  journalctl --sync
  output=$(journalctl -q -o cat -n 20 -u "$service")
  echo "$output"
  ((status == 0)) || fail_with_dump_reason "$service" "$output"
}

# The repository. From here on, a function's remaining arguments are the real paths of the data.

is_on_another_disk() {
  local location=$1
  shift
  [[ $location == /* && -d $location ]] || return 1
  ! grep -qx "$(stat -Lc %d "$location")" <<<"$(stat -c %d / /var/lib "$@")"
}

has_cluster_backups() {
  local location=$1
  local -a query=(restic -r "$location" --no-lock snapshots --json --path /cluster.backup)
  [[ $(timeout -k 2 30 "${query[@]}" 2>/dev/null) == *'"id"'* ]]
}

open_or_create_repository() {
  local location reason status=0 digest began=$SECONDS
  location=$(project_repository)
  use_unit_repository "$UNIT"
  if [[ $location != *:* ]] && ! is_on_another_disk "$location" "$@"; then
    fail "$location is no directory on another disk, so it would be lost with this machine:" \
      'mount that disk and create the directory, or use a remote repository'
  fi
  reason=$(contact unlock) || status=$?
  # Storages have many words for a missing repository, so any quick refusal may mean that.
  if ((status != 0 && SECONDS - began >= 10)) && ! says_no_repository "$reason"; then
    fail "cannot open the repository: $reason"
  elif ((status != 0)); then
    create_repository "$location" "$reason"
  fi
  # The results of verifications do not apply to another repository.
  digest=$(b2sum <<<"$RESTIC_REPOSITORY")
  if ((status != 0)) || [[ $(recorded location) != "$digest" ]]; then
    rm -f "$RECORD/damaged" "$RECORD/verified-week"
    ((status != 0)) || rm -f "$RECORD/vanished"
    record location "$digest" || true
  fi
}

# A new repository also replaces one that has vanished, because the data then have no other copy.
create_repository() {
  local location=$1 open_error=$2 create_error
  if [[ $open_error != *'bucket does not exist'* ]] && has_cluster_backups "$location"; then
    fail 'the secret also opens the backups of the cluster, which give root:' \
      'use another repository and password'
  fi
  if ! create_error=$(contact init); then
    fail "cannot open the repository: $open_error"$'\n'"cannot create it either: $create_error"
  fi
  if [[ -e $RECORD/backed-up ]]; then
    record vanished
    echo 'warning: the repository with the earlier snapshots is gone, so this is a new one' >&2
  fi
}

# Snapshots expire only within their series, which ends when a directory is created anew.
# The inode counts only without a birth time, because some file systems change it at a reboot.
series_id() {
  {
    cat /etc/machine-id
    stat -c '%n %.9W %i' "$@" | sed -E 's/( [1-9]\S*) \S+$/\1/'
  } | b2sum -l 32 | cut -c -8
}

# Returns 1 if the copy is incomplete. The draft's id is hidden, because it changes with the tags.
save_draft() {
  local tag=$1 limit=$2 status=0
  local statistics='^(Files:|Dirs:|processed |(no|using) parent snapshot|$)'
  local -a options=(--host "$CLUSTER" --tag "draft,$tag" "${EXCLUDES[@]}")
  shift 2
  # The first copy of a repair must not rely on earlier snapshots.
  [[ -z $REPAIR || $tag != $((RUN_ID + 1)) ]] || options+=(--force)
  watched "$limit" backup "${options[@]}" "$@" |
    sed -uE "/^snapshot .* saved$/d; /$statistics/d" || status=$?
  ((status == 0 || status == INCOMPLETE)) || fail "the copy has failed: $(last_reason)"
  ((status == 0))
}

# Prints the tags of a complete snapshot. `kib` includes the holes of sparse files, unlike `used`.
final_tags() {
  local series=$1 tag=$2 kib used restore
  shift 2
  kib=$(size_in_kib -c --apparent-size "${EXCLUDES[@]}" "$@" | tail -n 1)
  used=$(size_in_kib -c "${EXCLUDES[@]}" "$@" | tail -n 1)
  restore=$(machine_variable MUSTER_RESTORE_ID)
  printf %s "series=$series,method=$TAGGED_METHOD,kib=$kib,used=$used,run=$tag${restore:+,restore=$restore}"
  if is_unchecked "$UNIT"; then
    printf ,start=unchecked
  fi
}

# Append-only storage refuses this, which makes no backup worse. restic 0.18 then ends with status 0.
forget_or_warn() {
  local status=0
  watched "$PATIENCE" forget -q "$@" || status=$?
  if ! grep -qiE '^unable to remove|403 Forbidden|Access ?Denied' "$WORK/errors"; then
    ((status == 0)) || fail "restic forget has failed: $(last_reason)"
    return 0
  fi

  echo 'warning: old snapshots cannot be removed, which is normal only for append-only storage'
  return 1
}

# Takes a fact, and a command that prints it. A failure leaves the fact unknown, and fails no backup.
record_output() {
  local file=$RECORD/$1
  shift
  # Without the subshell, the watchdog would keep the output of the job open for seconds.
  if ! { ("$@") >"$file.new" && mv "$file.new" "$file"; }; then
    rm -f "$file.new" "$file" || true
  fi
}

# musterd tells the cluster from this list which snapshot a restore will take.
list_snapshots() {
  watched "$PATIENCE" snapshots --json --no-lock
}

# copy-proof.ts compares this list with a directory that has replaced one of these.
list_files() {
  { find "$@" -type f -printf '%y %T@ %s %p\0' 2>/dev/null || true; } | head -z -n 100000
}

# Marks the draft with this tag as complete. Other snapshots expire only after the verification.
finish_backup() {
  local series=$1 tag=$2 tags json id can_forget=true
  local -a drafts
  tags=$(final_tags "$@")
  must tag -q --host "$CLUSTER" --tag "$tag" --set "$tags"
  json=$(must snapshots --json --host "$CLUSTER" --tag "run=$tag" --tag draft)
  id=$(snapshot_ids "\"run=$tag\"" <<<"$json")
  # "restic tag" also ends with status 0 if it could not change the snapshot.
  [[ -n $id ]] || fail 'the snapshot could not be marked as complete'
  record backed-up
  record tags "$tags" || true
  rm -f "$RECORD/inconsistent"
  [[ -z $INCONSISTENCY ]] || record inconsistent "$INCONSISTENCY" || true
  record_output snapshots list_snapshots
  record_output files list_files "${@:3}"
  mapfile -t drafts < <(snapshot_ids '"draft"' <<<"$json")
  ((${#drafts[@]} == 0)) || forget_or_warn "${drafts[@]}" || can_forget=false

  if [[ -n $REPAIR ]]; then
    finish_repair "$REPAIR"
    record_output snapshots list_snapshots
  else
    verify_repository
  fi

  # A prune that cannot delete would upload the repacked data again after each backup.
  if [[ $can_forget == true ]] && is_clock_trusted; then
    forget_or_warn --host "$CLUSTER" --tag "series=$series" \
      --keep-within 2d --keep-daily 14 --keep-monthly 12 --prune || true
  fi

  rm -f "$RECORD/attempts" "$RECORD/stops" "$RECORD/verify-error"
  if [[ -n $INCONSISTENCY ]]; then
    echo "warning: the snapshot may be inconsistent. $INCONSISTENCY" >&2
  fi
  echo "$UNIT is backed up as the snapshot ${id::8}."
}

# The methods

back_up_live() {
  local series=$1 attempt
  shift
  for attempt in 1 2 3; do
    if save_draft $((RUN_ID + attempt)) "$PATIENCE" "$@"; then
      finish_backup "$series" $((RUN_ID + attempt)) "$@"
      return
    fi
  done
  fail 'restic could not read all files'
}

# Jobs have the same text with and without BackupStop=no, so this asks the unit's own file.
accepts_live_copy() {
  local value
  value=$(systemctl cat "$UNIT" 2>/dev/null | sed -n 's/^BackupStop=//p' | tail -n 1) || true
  [[ ${value,,} =~ ^[\"\']?(n|f|off|0) ]]
}

# Prints a text that is the same twice only if nothing that restic copies has changed in between.
data_digest() {
  metadata_digest "$@" "${PRUNED[@]}" 2>/dev/null || date +%s%N
}

# Whether the last copy is incomplete only because files were deleted during it.
have_files_only_vanished() {
  local errors
  errors=$(grep '^error' "$WORK/errors") && ! grep -qv 'no such file or directory' <<<"$errors"
}

# Sets INCONSISTENCY if the files have changed all the same. Returns 1 if the copy is incomplete.
save_draft_in_pause() {
  local tag=$1 pauser status=0 after is_in_time=true
  shift
  # shellcheck disable=SC2086 # These are lists of unit names.
  prepare_pause $MUSTER_SERVICES $MUSTER_JOBS
  # restic reads this pipe after it has opened the repository, which thus adds nothing to the pause.
  mkfifo "$WORK/no-excludes"
  (
    exec 5>"$WORK/no-excludes"
    begin_pause
    data_digest "$@" >"$WORK/digest"
  ) &
  pauser=$!
  (
    renice -n 0 -p "$BASHPID" &>/dev/null || true
    save_draft "$tag" "$PATIENCE" "--exclude-file=$WORK/no-excludes" "$@"
  ) || status=$?
  kill "$pauser" 2>/dev/null || true
  after=$(data_digest "$@")
  end_pause || is_in_time=false
  [[ ! -e $WORK/failure ]] || exit 1

  if [[ $after == "$(cat "$WORK/digest" 2>/dev/null)" ]]; then
    return "$status"
  elif [[ $is_in_time == false ]]; then
    INCONSISTENCY="The files kept changing, and a pause of $PAUSE_MS ms was too short to copy them."
  else
    INCONSISTENCY='The files were changed during the copy by a process that muster cannot pause.'
  fi
  ((status == 0)) || have_files_only_vanished
}

back_up_with_pause() {
  local series=$1 tag=$RUN_ID before began
  shift
  # After a long copy, another one leaves fewer changes for the pause.
  while ((++tag < RUN_ID + 3)); do
    began=$SECONDS
    # A write to a mapped file changes its times only if the page was clean.
    sync -f "$@" || true
    before=$(data_digest "$@")
    if save_draft "$tag" "$PATIENCE" "$@" && [[ $(data_digest "$@") == "$before" ]]; then
      TAGGED_METHOD=unchanged
      finish_backup "$series" "$tag" "$@"
      return
    fi
    ((SECONDS - began > 10)) || break
  done

  tag=$((RUN_ID + 3))
  sync -f "$@" || true
  save_draft_in_pause "$tag" "$@" || fail 'restic could not read all files'
  [[ -n $INCONSISTENCY ]] || TAGGED_METHOD=paused
  finish_backup "$series" "$tag" "$@"
}

back_up_without_method() {
  if accepts_live_copy; then
    back_up_live "$@"
  else
    back_up_with_pause "$@"
  fi
}

back_up_with_dump() {
  wait_for_start
  run_dump_service
  back_up_live "$@"
}

back_up_stopped() {
  local series=$1 tag=$((RUN_ID + 2)) is_complete=true before
  shift
  # This copy uploads most of the data, and so shortens the downtime.
  save_draft $((RUN_ID + 1)) "$PATIENCE" "$@" || true
  # This changes no snapshot. It fails before the downtime if another machine has left a lock.
  must tag -q --tag "$RUN_ID" --add draft
  count stops
  stop_units
  before=$(metadata_digest "$@")
  save_draft "$tag" 60 "$@" || is_complete=false
  is_in_state "$HOLD_UNIT" start || fail 'the copy has taken more than 30 minutes'
  if [[ $(metadata_digest "$@") != "$before" ]]; then
    fail 'something has written to the data after the units stopped'
  fi
  systemctl stop "$HOLD_UNIT"
  [[ $is_complete == true ]] || fail 'restic could not read all files'
  finish_backup "$series" "$tag" "$@"
}

# Takes the function of a method, and the public paths of the directories.
main() {
  local back_up=$1 directory path series has_data=false
  local -a paths=()
  shift
  [[ ! -e $MARKER_DIRECTORY/$UNIT.waiting ]] ||
    fail "$UNIT waits for musterctl data restore, so its data are incomplete"
  begin_work error
  count attempts
  # An older request is that of a musterctl which was interrupted.
  if is_newer_than 300 "$REPAIR_REQUEST"; then
    REPAIR=$(<"$REPAIR_REQUEST")
    rm "$REPAIR_REQUEST"
  fi
  wait_for_running_jobs
  for directory in "$@"; do
    path=$(locate_data "$directory")
    [[ -n $path ]] || continue
    paths+=("$path")
    is_empty "$path" || has_data=true
  done
  if [[ $has_data == false ]]; then
    fail "$UNIT has no data on this machine, so there is nothing to back up"
  fi
  [[ -z ${MUSTER_CONFINED:-} ]] || confine_restic "${paths[@]}"
  series=$(series_id "${paths[@]}")
  open_or_create_repository "${paths[@]}"
  [[ -z $REPAIR ]] || drop_unreadable_data
  "$back_up" "$series" "${paths[@]}"
}

# musterd asks for this only if the unit has had a good backup, perhaps on another machine.
verify_only() {
  begin_work verify-error
  record backed-up
  open_or_create_repository
  verify_repository
}

request_repair() {
  begin
  echo "$1" >"$REPAIR_REQUEST"
}

case $METHOD in
  live) main back_up_without_method "$@" ;;
  dump) main back_up_with_dump "$@" ;;
  stopped) main back_up_stopped "$@" ;;
  verify) verify_only ;;
  request-repair) request_repair "$@" ;;
  *) fail "unknown method: $METHOD" ;;
esac
