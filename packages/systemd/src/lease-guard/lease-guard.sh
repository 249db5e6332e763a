# shellcheck shell=sh
# The lease guard, muster-lease.service. When it ends, systemd stops the units that are bound to it.
# It is written in POSIX sh, so that it works when musterd hangs, has ended or cannot start.
# Arguments: the step; musterd's directory; the command that calls systemctl.
#
# The file "lease" contains two times of the boot clock (/proc/uptime, which counts suspend) in
# hundredths of a second. At the first one the script ends, and at the second one it kills the
# units that are still up. As long as the machine has its lease, musterd writes later times.
# The file "ending" exists from the decision to end until the next guard starts.
# The folder "timers" names timers that are not bound to the guard, because their stop would then
# spread to their jobs. The script stops them itself.
#
# read_lease and is_past set variables instead of printing, because a command substitution needs a
# new process, which can be slow or fail on an overloaded machine.

readonly STEP="$1" DIRECTORY="$2"
shift 2
readonly SYSTEMCTL="$*"
readonly UP_STATES='active activating reloading refreshing'
set -f
PATH=$PATH:/usr/bin:/bin:/run/current-system/sw/bin

# Sets stop_at and kill_at. Without a lease, both are in the past.
read_lease() {
  stop_at=0
  kill_at=0
  if [ -r "$DIRECTORY/lease" ]; then
    read -r stop_at kill_at <"$DIRECTORY/lease"
  fi
}

# Succeeds if the time $1 has come. Sets time_left.
is_past() {
  read -r uptime _ </proc/uptime
  now=${uptime%.*}${uptime#*.}
  # A number with a leading zero would be read as octal.
  leading_zeros=${now%%[!0]*}
  now=${now#"$leading_zeros"}
  time_left=$(($1 - now))
  [ "$time_left" -le 0 ]
}

# Sleeps for $1 hundredths, but for one second at most: the lease may be renewed meanwhile, and
# sleep does not count the time in which the machine is suspended.
sleep_briefly() {
  if [ "$1" -ge 100 ]; then
    sleep 1
  else
    sleep "0.$(($1 / 10))$(($1 % 10))"
  fi
}

# Succeeds if the list $1, which is separated by spaces, has the word $2.
contains() {
  case " $1 " in
    *" $2 "*) return 0 ;;
    *) return 1 ;;
  esac
}

# Prints the units that are bound to this one and are in one of the states $1. Fails if systemctl
# does.
list_bound_units() {
  states=$1
  quoted_names=$($SYSTEMCTL show --property=BoundBy --value muster-lease.service) || return 1
  # systemctl quotes the names for a shell.
  eval "set -- $quoted_names"
  [ $# -gt 0 ] || return 0
  list_units_in "$states" "$*"
}

# Prints those of the units $2 that are in one of the states $1. Fails if systemctl does.
list_units_in() {
  states=$1
  bound=" $2 "
  # One list is faster than a call for each unit, which takes systemd 3 ms.
  loaded=$($SYSTEMCTL list-units --all --plain --no-legend --full --no-pager) || return 1
  printf '%s\n' "$loaded" | while read -r unit _ state _; do
    contains "$states" "$state" || continue
    # This list can have thousands of names, so it is not copied into a function's argument.
    case $bound in
      *" $unit "*) printf '%s\n' "$unit" ;;
    esac
  done
}

kill_units() {
  [ $# -gt 0 ] || return 0
  printf 'Killed, for it has not ended in time: %s\n' "$@"
  $SYSTEMCTL kill --signal=KILL -- "$@"
}

mark_fenced() {
  for unit in "$@"; do
    printf '' >"$DIRECTORY/fenced/$unit"
  done
}

# shellcheck disable=SC2086 # Each name becomes an argument.
stop_timers() {
  [ -d "$DIRECTORY/timers" ] || return 0
  names=$(ls "$DIRECTORY/timers") || return 1
  set -- $names
  [ $# -gt 0 ] || return 0
  timers=$(list_units_in "$UP_STATES" "$*") || return 1
  [ -n "$timers" ] || return 0
  mark_fenced $timers
  $SYSTEMCTL stop --job-mode=ignore-dependencies -- $timers || return 1
  # If the lease is back already, musterd has removed the marks of timers that were still up.
  mark_fenced $timers
}

stop_timers_with_retries() {
  attempts=1
  until stop_timers || [ "$attempts" -ge 100 ]; do
    attempts=$((attempts + 1))
    sleep_briefly 10
  done
}

step_check() {
  read_lease
  if is_past "$stop_at"; then
    echo 'This machine has no lease now: units with OnPartition=stop are not started.'
    exit 1
  fi
  rm -f "$DIRECTORY/ending" || true
}

step_watch() {
  while read_lease && ! is_past "$stop_at"; do
    sleep_briefly "$time_left"
  done
  printf '' >"$DIRECTORY/ending"
  echo 'The lease of this machine has not been renewed: the units that need it are stopped.'
  list_bound_units "$UP_STATES" | while read -r unit; do
    printf '' >"$DIRECTORY/fenced/$unit"
  done
}

step_end() {
  units=''
  failures=0
  # The timers must not delay the kill.
  stop_timers_with_retries &
  while true; do
    # Without an answer, units may still be up.
    if answer=$(list_bound_units "$UP_STATES deactivating"); then
      units=$answer
      failures=0
      [ -n "$units" ] || break
    else
      failures=$((failures + 1))
      # If systemd never answers, this gives up, so that the machine can shut down.
      [ "$failures" -lt 100 ] || exit 1
    fi
    read_lease
    if is_past "$kill_at"; then
      # shellcheck disable=SC2086 # Each name becomes an argument.
      kill_units $units
      sleep_briefly 10
    else
      sleep_briefly "$time_left"
    fi
  done
  wait
}

case $STEP in
  check) step_check ;;
  watch) step_watch ;;
  end) step_end ;;
  *)
    echo "unknown step: $STEP" >&2
    exit 1
    ;;
esac
