# shellcheck shell=bash
# Keeps what this machine knows about the backups of a unit, as one file for each fact.
# musterd reads them, and backup-records.ts there says what they mean.

readonly RECORDS=/var/lib/.muster-backups

# Sets $RECORD, and waits until no other process works on the unit's repository.
open_record() {
  local unit=$1
  RECORD=$RECORDS/$unit
  # A full disk must not keep the data from being copied.
  make_root_only_directory "$RECORD" || true
  exec 7>"/run/muster-backup-$unit.lock"
  if ! flock -n 7; then
    echo 'Waiting for the end of a backup or verification'
    flock 7
  fi
}

recorded() {
  cat "$RECORD/$1" 2>/dev/null || true
}

record() {
  local fact=$1 value=${2:-}
  echo "$value" >"$RECORD/$fact"
}

count() {
  local fact=$1 before
  before=$(recorded "$fact")
  record "$fact" $((${before:-0} + 1)) || true
}

# musterd then reads all data of the repository, and reports any damage.
request_verification() {
  local unit=$1
  rm -f "$RECORDS/$unit/verified-week"
}
