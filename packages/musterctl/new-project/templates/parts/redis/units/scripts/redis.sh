#!/bin/bash
# Runs one Redis server, of version 7 or later. A change of this file restarts the server.
#
#   start [OPTION...]   runs the server
#   dump                writes all keys to dump.rdb, while the server runs
#   restore             creates the data from dump.rdb
#   wait                waits until the application can log in
#   cli [ARGUMENT...]   runs redis-cli
#
# The login comes from REDIS_URL.
set -euo pipefail

fail() {
  echo "$*" >&2
  exit 1
}

# The password is never passed as an argument, where all users of the machine could read it.
read_url() {
  local pattern='^redis://(default)?:([A-Za-z0-9_.~-]+)@([^:/@]+):([0-9]+)($|[/?])'
  [[ ${REDIS_URL-} =~ $pattern ]] ||
    fail 'REDIS_URL must be redis://default:PASSWORD@HOST:PORT, with a password of letters, digits and "_.~-"'
  export REDISCLI_AUTH=${BASH_REMATCH[2]}
  readonly URL_HOST=${BASH_REMATCH[3]} URL_PORT=${BASH_REMATCH[4]}
}

cli() {
  redis-cli -h "$URL_HOST" -p "$URL_PORT" "$@"
}

start() {
  # The firewall covers only the unit's own port.
  [[ $URL_PORT == "$PORT" ]] || fail "REDIS_URL must have the port $PORT, not $URL_PORT"
  [[ -e data || ! -e dump.rdb ]] ||
    fail "$PWD/data is missing, although it has been dumped: use musterctl data restore"
  mkdir -p data
  exec redis-server - "$@" <<SETTINGS
port $PORT
requirepass $REDISCLI_AUTH
dir data
appendonly yes
save ""
repl-diskless-sync-delay 0
supervised systemd
SETTINGS
}

dump() {
  trap 'rm -f dump.partial' EXIT
  redis-cli -p "$URL_PORT" --rdb dump.partial
  mv dump.partial dump.rdb
}

# With appendonly, Redis would ignore a plain dump and start empty, so it becomes the base of the log.
restore() {
  [[ ! -e data ]] || fail "$PWD/data exists, and is not replaced: use musterctl data restore"
  redis-check-rdb dump.rdb >&2
  mkdir -p draft/appendonlydir
  cp dump.rdb draft/appendonlydir/appendonly.aof.1.base.rdb
  echo 'file appendonly.aof.1.base.rdb seq 1 type b' >draft/appendonlydir/appendonly.aof.manifest
  mv -T draft data
}

wait_for_login() {
  until [[ $(cli ping) == PONG ]]; do
    sleep 2
  done
}

command -v redis-server >/dev/null || fail 'Redis is missing: musterctl setup HOST... --install redis-server'
read_url
case ${1-} in
  start | dump | restore)
    cd "$STATE_DIRECTORY"
    umask 077
    "$@"
    ;;
  wait) wait_for_login ;;
  cli) "$@" ;;
  *) fail 'the first argument must be start, dump, restore, wait or cli' ;;
esac
