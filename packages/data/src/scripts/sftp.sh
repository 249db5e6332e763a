# shellcheck shell=bash
# Lets restic log in to an SFTP server with the variables SFTP_KEY and SFTP_HOST_KEY.

# ssh reads keys only from files, and closes the descriptors that it inherits. So it gets deleted
# files that this shell holds open, of which not even a kill leaves anything behind.
ssh_with_sftp_key() {
  local key hosts
  key=$(mktemp -p /dev/shm)
  hosts=$(mktemp -p /dev/shm)
  exec 3>"$key" 4>"$hosts"
  rm "$key" "$hosts"
  printf '%s\n' "$SFTP_KEY" >&3
  grep -oE '(ssh|ecdsa)-\S+ AAAA\S+' <<<"${SFTP_HOST_KEY:-}" | sed 's/^/storage /' >&4
  command -p ssh -o BatchMode=yes -o IdentitiesOnly=yes -i "/proc/$$/fd/3" \
    -o "UserKnownHostsFile=/proc/$$/fd/4" -o HostKeyAlias=storage -o StrictHostKeyChecking=yes \
    -o UpdateHostKeys=no -o ConnectTimeout=20 -o ServerAliveInterval=15 "$@"
}

# Puts a wrapper of ssh on the PATH, because restic before 0.16.1 cannot pass options to ssh. The
# wrapper contains no secret, and stays in the directory, where programs must be allowed to run.
use_sftp_key() {
  local directory=$1/sftp draft
  [[ -n ${SFTP_KEY:-} ]] || return 0
  if ! command -pv ssh >/dev/null; then
    echo "ssh is not installed on $HOSTNAME: install the package openssh-client" >&2
    exit 1
  fi
  (umask 077 && mkdir -p "$directory")
  draft=$(mktemp -p "$directory")
  {
    echo '#!/bin/bash -e'
    declare -f ssh_with_sftp_key
    echo 'ssh_with_sftp_key "$@"'
  } >"$draft"
  chmod 700 "$draft"
  mv "$draft" "$directory/ssh"
  export PATH=$directory:$PATH
}
