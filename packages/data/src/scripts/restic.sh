# shellcheck shell=bash
# Functions for the restic repositories of Backup=.

# Prints the location that the project's secret names, without "local:" and final slashes.
project_repository() {
  # shellcheck disable=SC2001 # A parameter expansion could not keep the slash of the root.
  sed 's,^local:,,; s,\(.\)/*$,\1,' <<<"${RESTIC_REPOSITORY:-}"
}

# Sets restic's variables, and so changes the result of project_repository. Each unit has a
# repository of its own, so that no two jobs create or lock the same one.
use_unit_repository() {
  local unit=$1
  require_program restic restic
  if [[ -z ${RESTIC_REPOSITORY:-} || -z ${RESTIC_PASSWORD:-} ]]; then
    fail 'the secret PROJECT-backup.env needs the lines RESTIC_REPOSITORY= and RESTIC_PASSWORD=,' \
      'without the word export'
  fi
  RESTIC_REPOSITORY=$(project_repository)/$unit
  export RESTIC_REPOSITORY
  export RESTIC_CACHE_DIR=/var/cache/muster-data
  export RESTIC_PROGRESS_FPS=0.1
  export HOME=${HOME-/root}
}
