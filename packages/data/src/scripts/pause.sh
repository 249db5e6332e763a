# shellcheck shell=bash
# Pauses the processes of units for a few seconds. Needs a temporary directory in $WORK.
#
# This uses the kernel's freezer directly. After "systemctl freeze", systemd would refuse to stop
# or restart the units, and so fail a deploy. This way, a stop only waits for the end of the pause.

# This must agree with paused-units.ts. It is less than the three probes that fail a default check,
# so that the units' clients stay healthy too.
readonly PAUSE_LIMIT_MS=4000
readonly PAUSE_UNIT=muster-pause-$$.service

now_ms() {
  echo $((${EPOCHREALTIME/[.,]/} / 1000))
}

# Prints the time for which a unit can be paused. A program feeds its watchdog at half of WatchdogSec=.
pause_limit_of() {
  local unit=$1 limit=$PAUSE_LIMIT_MS
  if [[ $(systemctl show -p WatchdogUSec --value "$unit") =~ ^([0-9]+)[0-9.]*(m?s) ]]; then
    limit=${BASH_REMATCH[1]}
    [[ ${BASH_REMATCH[2]} == ms ]] || limit=$((limit * 1000))
    limit=$((limit / 4))
  fi
  echo "$limit"
}

# Sets PAUSED_UNITS to those of the units that can be paused, and FREEZERS and PAUSE_MS for them.
prepare_pause() {
  local unit root group limit
  PAUSED_UNITS=() FREEZERS=() PAUSE_MS=$PAUSE_LIMIT_MS
  root=$(findmnt -n -f -t cgroup2 -o TARGET) || return 0
  for unit in "$@"; do
    group=$(systemctl show -p ControlGroup --value "$unit")
    # A unit that somebody else has frozen must stay so.
    [[ -n $group && $(cat "$root$group/cgroup.freeze" 2>/dev/null) == 0 ]] || continue
    PAUSED_UNITS+=("$unit")
    FREEZERS+=("$root$group/cgroup.freeze")
    limit=$(pause_limit_of "$unit")
    ((limit >= PAUSE_MS)) || PAUSE_MS=$limit
  done
}

# A unit of its own freezes and thaws, so the pause ends even if this job is killed. It does not
# rely on ExecStopPost= alone, because systemd blocks while it starts a command in a frozen cgroup.
# shellcheck disable=SC2016 # The shell of that unit expands the variables.
begin_pause() {
  local thaw='echo 0 | tee $FREEZERS' began
  local -a notes=("${PAUSED_UNITS[@]/%/.paused}")
  ((${#FREEZERS[@]} > 0)) || return 0

  began=$(now_ms)
  echo "$began" >"$WORK/paused-at"
  systemd-run -q --collect -u "$PAUSE_UNIT" --working-directory=/run/muster-data \
    -E "FREEZERS=${FREEZERS[*]}" -p StandardOutput=null -p "ExecStopPost=-/bin/sh -c '$thaw'" \
    /bin/sh -c "touch ${notes[*]@Q}; echo 1 | tee \$FREEZERS; sleep ${PAUSE_MS}e-3; $thaw"
  # Each process first finishes its present write.
  while grep -qsx 'frozen 0' "${FREEZERS[@]/%freeze/events}" && (($(now_ms) - began < PAUSE_MS)); do
    sleep 0.01
  done
}

# Returns 1 if the limit had already ended the pause.
end_pause() {
  local elapsed
  [[ -e $WORK/paused-at ]] || return 0
  systemctl stop "$PAUSE_UNIT" 2>/dev/null || true
  elapsed=$(($(now_ms) - $(<"$WORK/paused-at")))
  echo "Paused ${PAUSED_UNITS[*]} for $((elapsed < PAUSE_MS ? elapsed : PAUSE_MS)) ms."
  ((elapsed < PAUSE_MS))
}
