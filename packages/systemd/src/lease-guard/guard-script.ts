import { escapeSpecifiers, leaseGuardUnitName } from '../files/lease-binding.ts';

/**
 * The script of the lease guard, `muster-lease.service`. When it ends, systemd stops the units that
 * are bound to it. It is written in POSIX sh, so that it works when musterd hangs, has ended or
 * cannot start.
 *
 * The file `lease` contains two times of the boot clock (/proc/uptime, which counts suspend) in
 * hundredths of a second. At the first one the script ends, and at the second one it kills the
 * units that are still up. As long as the machine has its lease, musterd writes later times.
 * The file `ending` exists from the decision to end until the next guard starts.
 */
export const leaseGuardScript = `# Arguments: check, watch or end; musterd's directory; the command that calls systemctl.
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
  up=\${up%.*}\${up#*.}
  left=$(($1 - \${up#\${up%%[!0]*}}))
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
  listed=$($systemctl show --property=BoundBy --value ${leaseGuardUnitName}) || return 1
  # systemctl quotes the names for a shell.
  eval "set -- $listed"
  [ $# -gt 0 ] || return 0
  bound=" $* "
  # One list is faster than a call for each unit, which takes systemd 3 ms.
  loaded=$($systemctl list-units --all --plain --no-legend --full --no-pager) || return 1
  printf '%s\\n' "$loaded" | while read -r unit _ state _; do
    case " $states " in *" $state "*) ;; *) continue ;; esac
    case $bound in *" $unit "*) printf '%s\\n' "$unit" ;; esac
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
          printf 'Killed, for it has not ended in time: %s\\n' $units
          $systemctl kill --signal=KILL -- $units
        fi
      fi
      nap
    done
    ;;
esac
`;

/**
 * Returns the unit file of the guard.
 * @param systemctl - the command that calls this manager, such as `systemctl` and `--user`
 */
export function leaseGuardUnitText(directory: string, systemctl: readonly string[]): string {
  const script = quote(`${directory}/lease-guard`);
  const args = [directory, ...systemctl].map(quote).join(' ');
  const run = (verb: string): string => `/bin/sh ${script} ${verb} ${args}`;
  return `# Written by muster: units with OnPartition=stop end with this one.
[Unit]
Description=muster: stops units with OnPartition=stop when this machine has lost its lease
DefaultDependencies=no
Conflicts=shutdown.target
Before=shutdown.target
StartLimitIntervalSec=0

[Service]
ExecStartPre=${run('check')}
ExecStart=${run('watch')}
ExecStopPost=${run('end')}
TimeoutStopSec=infinity
OOMScoreAdjust=-1000
`;
}

/** Quotes a word for a command line in a unit file. */
function quote(word: string): string {
  const escaped = escapeSpecifiers(word).replaceAll(/[\\"]/g, '\\$&').replaceAll('$', '$$$$');
  return `"${escaped}"`;
}
