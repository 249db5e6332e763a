# shellcheck shell=bash
# Prints the snapshots of a unit as JSON, or "locked" if its repository has another password.
# It only reads, and tries until it is killed. Needs directories.sh, sftp.sh and restic.sh.
# Argument: the unit.

location=$(project_repository)
use_unit_repository "$1"
if [[ $location != *:* ]]; then
  # A disk that is not mounted would look like an empty storage.
  device=$(stat -Lc %d "$location")
  [[ $device != "$(stat -c %d /)" ]] || fail "$location is no directory on another disk"
fi
exec 3>&1
until errors=$(restic --no-lock snapshots --json 2>&1 >&3); do
  if says_no_repository "$errors"; then
    exec echo '[]'
  elif [[ $errors == *'wrong password'* ]]; then
    exec echo locked
  fi
  echo "$errors" >&2
  sleep 5
done
