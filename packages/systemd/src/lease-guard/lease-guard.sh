# Arguments: check, watch or end; musterd's directory; the command that calls systemctl.
verb=$1 directory=$2
shift 2
systemctl=$*
set -f
PATH=$PATH:/usr/bin:/bin:/run/current-system/sw/bin

read_lease() {
  stop=0 kill=0
  if [ -r "$directory/lease" ]; then read -r stop kill <"$directory/lease"; fi
}

# Succeeds if the time $1 has come. Sets left to the remaining time.
is_past() {
  read -r up _ </proc/uptime
  up=${up%.*}${up#*.}
  left=$(($1 - ${up#${up%%[!0]*}}))
  [ "$left" -le 0 ]
}

# Sleeps until left is over, but for one second at most: the lease may be renewed meanwhile, and
# sleep does not count the time in which the machine is suspended.
nap() {
  if [ "$left" -ge 100 ]; then sleep 1; else sleep "0.$((left / 10))$((left % 10))"; fi
}

# Prints the units that are bound to this one and are in one of the states $1. Fails if systemctl
# does.
bound_in() {
  states=$1
  listed=$($systemctl show --property=BoundBy --value muster-lease.service) || return 1
  # systemctl quotes the names for a shell.
  eval "set -- $listed"
  [ $# -gt 0 ] || return 0
  bound=" $* "
  # One list is faster than a call for each unit, which takes systemd 3 ms.
  loaded=$($systemctl list-units --all --plain --no-legend --full --no-pager) || return 1
  printf '%s\n' "$loaded" | while read -r unit _ state _; do
    case " $states " in *" $state "*) ;; *) continue ;; esac
    case $bound in *" $unit "*) printf '%s\n' "$unit" ;; esac
  done
}

case $verb in
  check)
    read_lease
    if is_past "$stop"; then
      echo 'This machine has no lease now: units with OnPartition=stop are not started.'
      exit 1
    fi
    rm -f "$directory/ending" || true
    ;;
  watch)
    while read_lease && ! is_past "$stop"; do nap; done
    printf '' >"$directory/ending"
    echo 'The lease of this machine has not been renewed: units with OnPartition=stop are stopped.'
    bound_in 'active activating reloading refreshing' | while read -r unit; do
      printf '' >"$directory/fenced/$unit"
    done
    ;;
  end)
    units='' failures=0
    while :; do
      # Without an answer, units may still be up.
      if answer=$(bound_in 'active activating reloading refreshing deactivating'); then
        units=$answer failures=0
        [ -n "$units" ] || exit 0
      else
        failures=$((failures + 1))
        # If systemd never answers, this gives up, so that the machine can shut down.
        [ "$failures" -lt 100 ] || exit 1
      fi
      read_lease
      if is_past "$kill"; then
        left=10
        if [ -n "$units" ]; then
          printf 'Killed, for it has not ended in time: %s\n' $units
          $systemctl kill --signal=KILL -- $units
        fi
      fi
      nap
    done
    ;;
esac
