# shellcheck shell=bash
# Functions for the restic repositories of Backup=. Needs sftp.sh.

# Prints the location that the project's secret names, without "local:" and final slashes.
project_repository() {
  # shellcheck disable=SC2001 # A parameter expansion could not keep the slash of the root.
  sed 's,^local:,,; s,\(.\)/*$,\1,' <<<"${RESTIC_REPOSITORY:-}"
}

# Prints the location of a folder in a repository's location.
location_below() {
  local location=$1 name=$2
  if [[ $location =~ ^(b2|gs|azure|swift):[^:/]+$ ]]; then
    echo "$location:/$name"
  elif [[ $location =~ ^sftp:.*:$ ]]; then
    # A slash would lead from the home directory to the root.
    echo "$location$name"
  else
    echo "$location/$name"
  fi
}

# Sets restic's variables, and so changes the result of project_repository. Each unit has a
# repository of its own, so that no two jobs create or lock the same one.
use_unit_repository() {
  local unit=$1 location earlier reason
  require_program restic restic
  if [[ -z ${RESTIC_REPOSITORY:-} || -z ${RESTIC_PASSWORD:-} ]]; then
    fail 'the secret PROJECT-backup.env needs the lines RESTIC_REPOSITORY= and RESTIC_PASSWORD=,' \
      'without the word export'
  fi
  location=$(project_repository)
  earlier=$location/$unit
  if [[ $RESTIC_REPOSITORY == *:/ ]]; then
    RESTIC_REPOSITORY=$earlier
  else
    RESTIC_REPOSITORY=$(location_below "$location" "$unit")
  fi
  export RESTIC_REPOSITORY
  export RESTIC_CACHE_DIR=/var/cache/muster-data
  export RESTIC_PROGRESS_FPS=0.1
  export HOME=${HOME-/root}
  use_sftp_key "$RESTIC_CACHE_DIR"
  # Version 0.4.0 has stored the repositories of "sftp:HOST:" below the root, where that was writable.
  if [[ $location == sftp:* && $RESTIC_REPOSITORY != "$earlier" ]]; then
    if reason=$(contact -r "$earlier" --no-lock cat config); then
      RESTIC_REPOSITORY=$earlier
    elif ! says_no_repository "$reason" && [[ $reason != *'config file: '*'permission denied'* ]]; then
      fail "cannot open the repository: $reason"
    fi
  fi
}

# Whether the help of a command has this word. restic 0.14 lacks some commands and options.
restic_has() {
  local command=$1 word=$2
  [[ $(restic help "$command" 2>/dev/null) == *" $word "* ]]
}

# Deployers read the job's journal, so the URLs in restic's errors lose their logins and queries.
hide_url_secrets() {
  sed -uE 's,://\S*@,://,g; s,(://[^[:space:]?]*)\?[^[:space:]"]*,\1,g'
}

# Reads restic's error output, and prints the lines that explain a failure as one line.
reason_in() {
  sed -E '/^Is there a repository/,$d; /context canceled|signal \w+ received| Killed |^\s*$/d
    /^(lock was created|storage ID|the .unlock. command)/d
    s/, retrying after \S+:/:/' | uniq | tail -n 2 | paste -sd ' '
}

# Runs restic for the first contact with the storage. It prints nothing but the reason of a failure.
contact() {
  local errors status=0 reason
  errors=$(timeout -k 2 30 restic "$@" 2>&1 >/dev/null) || status=$?
  ((status != 0)) || return 0
  reason=$(reason_in <<<"$errors" | hide_url_secrets)
  echo "${reason:-the storage has not answered within 30 s}"
  return "$status"
}

# Whether the storage has answered that there is no repository. restic 0.14 has no status for that.
says_no_repository() {
  local missing='(repository|key|bucket|file|<config/>) does not exist|config: no such file'
  [[ $1 =~ $missing ]]
}

# Reads the output of "restic snapshots --json", and prints the ids of those that contain a text.
snapshot_ids() {
  sed 's/},{"time"/\n/g' | grep -F -- "${1:-}" | grep -oP '"id":"\K\w+' || true
}
