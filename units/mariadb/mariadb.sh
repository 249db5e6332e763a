#!/bin/bash
# usage: mariadb.sh start [OPTION…] | sql [OPTION…] | dump | restore
# Runs MariaDB with the database `app`, which the user `app` owns. Its files are in `data`. A new
# database is built in `draft`, so that an interrupted start or restore leaves no half of one there.
set -euo pipefail
umask 077
cd "$STATE_DIRECTORY"

# The clients read the password from this variable, which the process list does not show.
export MYSQL_PWD=$DB_PASSWORD
# --no-defaults keeps out /etc/mysql, which belongs to Debian's own service.
server=(/usr/sbin/mariadbd --no-defaults --socket=socket --pid-file=pid --skip-name-resolve
  --character-set-server=utf8mb4 --max-allowed-packet=1G)
client=(--no-defaults --user=app --default-character-set=utf8mb4 --max-allowed-packet=1G)

fail() {
  echo "$*" >&2
  exit 1
}

# Prints the name of a file in the unit's private /tmp, with which a server sets the password.
write_login() {
  # MariaDB would log a statement that it cannot parse.
  [[ $DB_PASSWORD =~ ^[[:alnum:]_-]+$ ]] || fail 'DB_PASSWORD may have only letters, digits, _ and -'
  local file
  file=$(mktemp)
  printf '%s\n' "CREATE OR REPLACE USER app IDENTIFIED BY '$DB_PASSWORD';" \
    'GRANT ALL ON app.* TO app;' >"$file"
  echo "$file"
}

create_draft() (
  unset NOTIFY_SOCKET
  rm -rf draft
  # The program mixes its errors with advice that does not apply here. --force skips a DNS lookup.
  output=$(mariadb-install-db --no-defaults --datadir="$PWD/draft" --skip-test-db --skip-name-resolve \
    --force) || fail "$output"
  echo 'CREATE DATABASE app;' | "${server[@]}" --datadir="$PWD/draft" --bootstrap
)

start() {
  if [[ ! -d data ]]; then
    # muster notices a lost state directory, but not the loss of a folder in it.
    [[ ! -e created ]] || fail "$PWD/data is missing: bring it back with musterctl data restore"
    create_draft
    mv draft data
  fi
  touch created
  login=$(write_login)
  exec "${server[@]}" --datadir="$PWD/data" --init-file="$login" --port="$DB_PORT" "$@"
}

dump() {
  mariadb-dump "${client[@]}" --socket=data/socket --single-transaction --routines --events \
    --hex-blob --add-drop-database --databases app >dump.new
  mv dump.new dump.sql
}

restore() {
  [[ ! -e data ]] || fail "$PWD/data exists: use musterctl data restore, which sets it aside"
  create_draft
  login=$(write_login)
  "${server[@]}" --datadir="$PWD/draft" --init-file="$login" --skip-networking &
  local pid=$!
  until mariadb "${client[@]}" --socket=draft/socket -e 'DO 1' 2>/dev/null; do
    kill -0 "$pid" || fail 'MariaDB has not started'
    sleep 1
  done
  mariadb "${client[@]}" --socket=draft/socket --binary-mode <dump.sql
  kill "$pid"
  wait "$pid"
  mv draft data
}

[[ -x ${server[0]} ]] ||
  fail 'MariaDB is missing: musterctl setup HOST... --install mariadb-server-core,mariadb-client'
case ${1:-} in
  start | dump | restore) "$@" ;;
  sql) exec mariadb "${client[@]}" --socket=data/socket --database=app "${@:2}" ;;
  *) fail 'usage: start [OPTION…] | sql [OPTION…] | dump | restore' ;;
esac
