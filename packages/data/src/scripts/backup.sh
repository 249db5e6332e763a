# shellcheck shell=bash
# The job of Backup=. Needs directories.sh and restic.sh.
# Arguments: the cluster's id, the unit, the method (live, dump or stopped), and the directories.
# MUSTER_SERVICES and MUSTER_JOBS name the services and the oneshots that write to the directories.
# MUSTER_EXCLUDES, if it is set, has the public paths of BackupExclude=.
# Jobs that earlier versions have stored call this script, so none of that may change.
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
# Both restic and du take these options.
EXCLUDES=()
for excluded in ${MUSTER_EXCLUDES:-}; do
  EXCLUDES+=("--exclude=$excluded" "--exclude=$(private_path "$excluded")")
done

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
  systemctl stop "$service"
  systemctl reset-failed "$service" 2>/dev/null || true
  rm -f "/run/systemd/system/$service"
}

run_dump_service() {
  local service status=0
  service=$(dump_service_name)
  trap remove_dump_service EXIT
  {
    cat "/run/muster-data/$UNIT.dump"
    echo '[Service]'
    systemctl show -p User "$UNIT"
  } >"/run/systemd/system/$service"
  systemctl start -q "$service" || status=$?
  journalctl --sync
  journalctl -q -o cat -n 20 -u "$service"
  ((status == 0)) || fail 'BackupCommand= has failed'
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
  [[ $(timeout 60 "${query[@]}" 2>/dev/null) == *'"id"'* ]]
}

open_or_create_repository() {
  local location open_error create_error
  location=$(project_repository)
  use_unit_repository "$UNIT"
  if [[ $location != *:* ]] && ! is_on_another_disk "$location" "$@"; then
    fail "$location is no directory on another disk, so it would be lost with this machine:" \
      'mount that disk and create the directory, or use a remote repository'
  fi
  if open_error=$(restic unlock 2>&1); then
    return 0
  fi
  if has_cluster_backups "$location"; then
    fail 'the secret also opens the backups of the cluster, which give root:' \
      'use another repository and password'
  fi
  if ! create_error=$(restic init 2>&1); then
    fail "cannot open the repository: $open_error"$'\n'"cannot create it either: $create_error"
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

# Returns restic's status. The draft's id is hidden, because it changes with the tags.
save_draft() {
  local tag=$1 time_limit=$2
  local -a backup=(restic backup --host "$CLUSTER" --tag "draft,$tag" "${EXCLUDES[@]}")
  shift 2
  if [[ $time_limit != unlimited ]]; then
    backup=(timeout "$time_limit" "${backup[@]}")
  fi
  "${backup[@]}" "$@" | sed -u '/^snapshot .* saved$/d'
}

expire_snapshots() {
  local series=$1 json
  local -a drafts
  json=$(restic snapshots --json --host "$CLUSTER" --tag draft)
  mapfile -t drafts < <(grep -oP '"id":"\K\w+' <<<"$json")
  if ((${#drafts[@]} > 0)); then
    restic forget -q "${drafts[@]}"
  fi
  restic forget -q --host "$CLUSTER" --tag "series=$series" \
    --keep-within 2d --keep-daily 14 --keep-monthly 12 --prune
}

# Marks the draft with this tag as complete, and only then lets other snapshots expire.
finish_backup() {
  local series=$1 tag=$2 kib id
  shift 2
  kib=$(size_in_kib -c --apparent-size "${EXCLUDES[@]}" "$@" | tail -n 1)
  restic tag -q --host "$CLUSTER" --tag "$tag" \
    --set "series=$series,method=$METHOD,kib=$kib,run=$tag"
  # "restic tag" also ends with status 0 if it could not change the snapshot.
  id=$(restic snapshots --json --tag "run=$tag" | grep -oP '"id":"\K\w{8}') ||
    fail 'the snapshot could not be marked as complete'
  expire_snapshots "$series"
  if [[ $METHOD == live ]]; then
    echo 'The files were copied while they could change, so they may be inconsistent.'
  fi
  echo "$UNIT is backed up as the snapshot $id."
}

# The methods

back_up_live() {
  local series=$1 attempt tag status
  shift
  for attempt in 1 2 3; do
    tag=$((RUN_ID + attempt))
    status=0
    save_draft "$tag" unlimited "$@" || status=$?
    ((status == INCOMPLETE)) || break
  done
  ((status != INCOMPLETE)) || fail 'restic could not read all files'
  ((status == 0)) || exit 1
  finish_backup "$series" "$tag" "$@"
}

back_up_with_dump() {
  run_dump_service
  back_up_live "$@"
}

back_up_stopped() {
  local series=$1 tag=$((RUN_ID + 2)) status=0 before
  shift
  # This copy uploads most of the data, and so shortens the downtime.
  save_draft $((RUN_ID + 1)) unlimited "$@" || (($? == INCOMPLETE)) || exit 1
  stop_units
  before=$(metadata_digest "$@")
  save_draft "$tag" 30m "$@" || status=$?
  if ((status != 0 && status != INCOMPLETE)); then
    fail 'the copy has failed, or has taken more than 30 minutes'
  fi
  if [[ $(metadata_digest "$@") != "$before" ]]; then
    fail 'something has written to the data after the units stopped'
  fi
  systemctl stop "$HOLD_UNIT"
  ((status == 0)) || fail 'restic could not read all files'
  finish_backup "$series" "$tag" "$@"
}

# Takes the function of a method, and the public paths of the directories.
main() {
  local back_up=$1 directory path series has_data=false
  local -a paths=()
  shift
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
  series=$(series_id "${paths[@]}")
  open_or_create_repository "${paths[@]}"
  "$back_up" "$series" "${paths[@]}"
}

case $METHOD in
  live) main back_up_live "$@" ;;
  dump) main back_up_with_dump "$@" ;;
  stopped) main back_up_stopped "$@" ;;
  *) fail "unknown method: $METHOD" ;;
esac
