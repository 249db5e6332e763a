# shellcheck shell=bash
# The functions for `musterctl setup --restore`, which inspect-host.sh and change-host.sh call.
# Needs sftp.sh, and restic.sh for list_snapshots.

# This directory exists until the data of all units are restored. `leave` removes it.
readonly restore_directory=/var/lib/muster/setup-restore
readonly backup_file=$restore_directory/cluster.backup
readonly contents_file=$restore_directory/contents.json

# Standard input has the assignments of restic.env, which musterctl has checked and quoted.
use_storage() {
  local assignments
  assignments=$(cat)
  set -a
  eval "$assignments"
  set +a
  use_sftp_key /var/cache/muster-data
}

# Without a limit, restic would try an unreachable storage for a quarter of an hour.
read_storage() {
  local limit=$1
  local -a scope=()
  shift
  # The rules of a test restore leave only this slice open.
  if [[ -e /var/lib/muster/trial.json ]]; then
    scope=(systemd-run --quiet --scope --slice=system-muster.slice)
  fi
  "${scope[@]}" timeout "$limit" restic --no-lock --no-cache "$@"
}

# Takes the options of `musterctl restore`.
fetch_backup() {
  use_storage
  if ! read_storage 45s cat config >/dev/null; then
    echo 'cannot open the backup storage: check the file of --restore'
    return 1
  fi
  install -d -m 0700 /var/lib/muster "$restore_directory"
  umask 077
  if ! read_storage 3h dump --path /cluster.backup latest cluster.backup >"$backup_file"; then
    echo 'cannot read the latest backup: for an earlier one, see "musterctl help guides/disaster-recovery"'
    return 1
  fi
  musterctl restore --dry-run -o json "$backup_file" "$@" >"$contents_file.new"
  sync "$backup_file" "$contents_file.new"
  mv "$contents_file.new" "$contents_file"
}

print_backup_contents() {
  if [[ -e $contents_file ]]; then
    cat "$contents_file"
  fi
}

query_storage() {
  use_storage
  read_storage 45s "$@"
}

# Prints no JSON if the storage has answered that there is no repository.
list_snapshots() {
  local errors
  use_storage
  if { errors=$(read_storage 45s snapshots --json 2>&1 >&3); } 3>&1; then
    return
  fi
  says_no_repository "$errors"
}

# Prints no JSON for a new storage. restic 0.14 has no status for a missing repository, and each
# kind of storage has other words for it. But `init` never replaces a repository, so its success
# proves that there was none. The new cluster would create the same one.
list_cluster_backups() {
  local status=0 timed_out=124
  use_storage
  read_storage 45s snapshots --json --path /cluster.backup || status=$?
  if ((status == timed_out)); then
    echo 'the storage has not answered within 45 s' >&2
    return 1
  elif ((status != 0)); then
    read_storage 120s init >/dev/null
  fi
}

# Takes the address, and other options of `musterctl restore`.
restore_cluster() {
  local address=$1
  shift
  note_pending "init $address restore"
  if ! musterctl restore --yes --address "$address" "$backup_file" "$@"; then
    # After a refusal, the host is as new as before.
    if [[ ! -e /var/lib/muster/membership.json && ! -e /var/lib/muster/restore/ready.json ]]; then
      rm "${pending_file:?}"
      end_restore
      echo 'Nothing was restored. To test a restore beside a cluster that works, run setup with --trial.'
    fi
    return 1
  fi
  rm "${pending_file:?}" "$backup_file"
}

end_restore() {
  rm -rf "$restore_directory"
}
