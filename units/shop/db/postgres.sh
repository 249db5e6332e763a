#!/bin/bash
# Runs one PostgreSQL server with Debian's programs. A change of this file restarts the server.
#
#   start [OPTION...]   runs the server, and creates the database the first time
#   dump                writes all roles and databases to dump.sql, while the server runs
#   restore             creates the data from dump.sql, with the newest installed version
#   wait                waits until the application can log in
#   psql [OPTION...]    runs psql as the application
#   admin [OPTION...]   runs psql as the superuser
#
# The login comes from DATABASE_URL, or else from PGUSER, PGPASSWORD and the like.
set -euo pipefail

fail() {
  echo "$*" >&2
  exit 1
}

# The URL is never passed as an argument, where all users of the machine could read it.
read_url() {
  local pattern='^postgres(ql)?://([a-z0-9_-]+):([^@\\]+)@([^:/@]+):([0-9]+)/([a-z0-9_-]+)($|\?)'
  [[ $DATABASE_URL =~ $pattern ]] ||
    fail 'DATABASE_URL must have the form postgres://USER:PASSWORD@HOST:PORT/DATABASE'
  printf -v PGPASSWORD %b "${BASH_REMATCH[3]//%/\\x}"
  export PGPASSWORD PGUSER=${BASH_REMATCH[2]} PGHOST=${BASH_REMATCH[4]}
  export PGPORT=${BASH_REMATCH[5]} PGDATABASE=${BASH_REMATCH[6]}
}

# An upgrade of Debian adds a newer PostgreSQL, which cannot read the existing data.
choose_programs() {
  local version server
  if [[ -e $DATA ]]; then
    version=$(cat "$DATA/PG_VERSION")
    server=/usr/lib/postgresql/$version/bin/postgres
    [[ -x $server ]] ||
      fail "the data need PostgreSQL $version: install postgresql-$version, or restore a backup"
  else
    server=$(printf '%s\n' /usr/lib/postgresql/*/bin/postgres | sort -V | tail -n 1)
    [[ -x $server ]] || fail 'PostgreSQL is missing: musterctl setup HOST... --install postgresql'
  fi
  PATH=${server%/*}:$PATH
}

# Runs one statement for each line of input. None is logged, because it may have the password.
run_without_server() {
  postgres --single -D "$1" -c exit_on_error=on -c log_min_error_statement=panic \
    -c log_statement=none -c log_min_duration_statement=-1 postgres >/dev/null
}

# The superuser has no password, so it can use only the socket in the private data directory.
as_superuser() {
  PGHOST=$1 PGUSER=postgres "${@:2}"
}

create_draft() {
  rm -rf "$DRAFT"
  initdb --username=postgres --auth=reject --locale=C.UTF-8 --no-instructions --no-sync "$DRAFT" >/dev/null
  printf '%s\n' 'local all postgres trust' 'host all all all scram-sha-256' >"$DRAFT/pg_hba.conf"
}

# The data get their name only when they are complete, so no client ever sees a part of them.
finish_draft() {
  initdb --sync-only "$DRAFT" >/dev/null
  mv -T "$DRAFT" "$DATA"
  sync "$STATE_DIRECTORY"
}

create_database() {
  [[ ! -e $DUMP ]] || fail "$DATA is missing, although it has been dumped: use musterctl data restore"
  create_draft
  run_without_server "$DRAFT" <<SQL
CREATE ROLE "$PGUSER" LOGIN CREATEDB
CREATE DATABASE "$PGDATABASE" OWNER "$PGUSER"
SQL
  finish_draft
}

start() {
  # The firewall covers only the unit's own port.
  [[ $PGPORT == "${PORT-$PGPORT}" ]] || fail "DATABASE_URL must have the port $PORT, not $PGPORT"
  [[ -e $DATA ]] || create_database
  # The example shop of muster 0.4.0 has created its data without this line.
  grep -q '^local' "$DATA/pg_hba.conf" || echo 'local all postgres trust' >>"$DATA/pg_hba.conf"
  # systemd has ended the last server. After a power cut its pid may belong to another process.
  rm -f "$DATA/postmaster.pid" "$DATA"/.s.PGSQL.*
  echo "ALTER ROLE \"$PGUSER\" PASSWORD \$password\$$PGPASSWORD\$password\$" | run_without_server "$DATA"
  exec postgres -D "$DATA" -c listen_addresses='*' -c unix_socket_directories="$DATA" "$@"
}

# The dump is not compressed, so that a backup stores only the parts that have changed.
dump() {
  # A dump that has filled the disk would stop the server too.
  trap 'rm -f "$DUMP.partial"' EXIT
  as_superuser "$DATA" pg_dumpall --file="$DUMP.partial"
  mv "$DUMP.partial" "$DUMP"
}

restore() {
  [[ ! -e $DATA ]] || fail "$DATA exists, and is not replaced: use musterctl data restore"
  create_draft
  trap 'pg_ctl stop --silent -D "$DRAFT" --mode=immediate' EXIT
  pg_ctl start --silent -D "$DRAFT" -o "-c listen_addresses= -c fsync=off -c log_min_messages=fatal -k $DRAFT"
  # initdb has created the superuser already.
  LC_ALL=C sed '0,/^CREATE ROLE postgres;$/{//d}' "$DUMP" |
    as_superuser "$DRAFT" psql -Xq -v ON_ERROR_STOP=1 postgres >/dev/null
  as_superuser "$DRAFT" vacuumdb --quiet --all --analyze-only
  pg_ctl stop --silent -D "$DRAFT" --timeout=3600
  trap - EXIT
  finish_draft
}

wait_for_login() {
  command -v psql >/dev/null || fail 'psql is missing: musterctl setup HOST... --install postgresql'
  until PGCONNECT_TIMEOUT=5 psql -Xw -c ''; do
    sleep 2
  done
}

admin() {
  as_superuser "$DATA" psql "$@"
}

[[ -z ${DATABASE_URL-} ]] || read_url
case ${1-} in
  start | dump | restore | admin)
    readonly DATA=$STATE_DIRECTORY/data DRAFT=$STATE_DIRECTORY/draft DUMP=$STATE_DIRECTORY/dump.sql
    umask 077
    choose_programs
    "$@"
    ;;
  wait) wait_for_login ;;
  psql) exec "$@" ;;
  *) fail 'the first argument must be start, dump, restore, wait, psql or admin' ;;
esac
