# shellcheck shell=bash
# Prints the snapshots of a unit as JSON, or "locked" if its repository has another password.
# It only reads, and tries until it is killed. Needs directories.sh, sftp.sh and restic.sh.
# Argument: the unit.

# Versions of restic before 0.17 end with the status 1 for every error.
readonly NO_REPOSITORY='repository does not exist|unable to open config file: .*(not exist|no such file)'

location=$(project_repository)
use_unit_repository "$1"
# A disk that is not mounted would look like an empty storage.
if [[ $location != *:* ]] && [[ ! -d $location || $(stat -Lc %d "$location") == $(stat -c %d /) ]]; then
  fail "$location is no directory on another disk"
fi
exec 3>&1
until error=$(restic --no-lock snapshots --json 2>&1 >&3); do
  if grep -qE "$NO_REPOSITORY" <<<"$error"; then
    exec echo '[]'
  elif [[ $error == *'wrong password'* ]]; then
    exec echo locked
  fi
  echo "$error" >&2
  sleep 5
done
