#!/bin/bash
# Runs one PostgreSQL server with Debian's programs. A change of this file restarts the server.
#
#   start [OPTION...]     runs the server, and creates the database the first time
#   dump                  writes all roles and databases to dump.sql, while the server runs
#   restore [OPTION...]   creates the data from dump.sql, with the newest installed version
#   check [OPTION...]     tries that with the dump on standard input, at most once a week
#   import [--replace]    makes the output of pg_dump on standard input the application's database
#   wait                  waits until the application can log in
#   psql [OPTION...]      runs psql as the application
#   admin [OPTION...]     runs psql as the superuser
#
# The login comes from DATABASE_URL, or else from PGUSER, PGPASSWORD and the like.
set -euo pipefail

# An import fills this database, which then takes the place of the application's.
readonly INCOMING=unfinished_import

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

newest_program() {
  printf '%s\n' /usr/lib/postgresql/*/bin/"$1" | sort -V | tail -n 1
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
    server=$(newest_program postgres)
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
  as_superuser "$DATA" pg_dumpall --exclude-database="$INCOMING" --file="$DUMP.partial"
  mv "$DUMP.partial" "$DUMP"
}

# Copies a dump from standard input, with the changes that it needs to load. Rows and quoted text
# are never changed. For an import, its arguments are the role that is to own everything, and the
# installed extensions. It then names what it leaves out on standard error.
#
# A dump loads with an empty search_path, so a function that names another one without its schema
# fails in a generated column or an index. Since version 17, CREATE INDEX even ignores the session's
# path. So the functions have a path of their own during the load, and lose it again at the end.
# It begins with the function's own schema, because a schema for each tenant repeats the same names.
adapt_dump() {
  perl /dev/fd/3 "$@" 3<<'PERL'
use strict;
$SIG{PIPE} = 'DEFAULT';
my ($owner, $installed) = @ARGV;
my $last_comment = $owner ? 'database dump complete' : 'database cluster dump complete';
my $name = qr/("[^"]*")+|\w+/;
my ($statement, $quote, $is_complete, $has_tables, $has_paths) = ('', '');
my (@postponed, %left_out, %grantees);

# Providers add these extensions on their own. Any other missing extension fails the import.
my $of_provider = qr/aws_\w+|rds_\w+|neon\w*|supabase_vault|pgsodium|pg_graphql|pg_net|pgjwt/;

my $set_paths = q{DO $$ DECLARE each record; others text; BEGIN
  others = concat_ws(', ',
    (SELECT nullif(reset_val, '') FROM pg_settings WHERE name = 'search_path'),
    (SELECT string_agg(quote_ident(nspname), ', ' ORDER BY oid) FROM pg_namespace WHERE nspname !~ '^pg_'),
    'only_during_load');
  FOR each IN SELECT p.oid, pronamespace FROM pg_proc p JOIN pg_language l ON l.oid = prolang
    WHERE p.oid >= 16384 AND prokind = 'f' AND lanname NOT IN ('c', 'internal')
    AND coalesce(proconfig::text, '') !~ 'search_path='
  LOOP
    PERFORM set_config('search_path', concat_ws(', ', each.pronamespace::regnamespace, others), true);
    EXECUTE format('ALTER FUNCTION %s SET search_path FROM CURRENT', each.oid::regprocedure);
  END LOOP;
END $$;};

# The dump's event triggers must not see this, so those that fire on replicas are enabled after it.
my $reset_paths = q{SET session_replication_role = replica; DO $$ DECLARE each oid; BEGIN
  FOR each IN SELECT oid FROM pg_proc WHERE proconfig::text ~ 'only_during_load'
  LOOP EXECUTE format('ALTER FUNCTION %s RESET search_path', each::regprocedure); END LOOP;
END $$;};

sub as_superuser {
  return $owner ? qq{RESET ROLE;\n@_\nSET ROLE "$owner";\n} : "@_\n";
}

sub finish_database {
  print as_superuser("ANALYZE; $reset_paths") if $has_tables;
  print splice @postponed;
  $has_tables = $has_paths = 0;
}

# Returns a name for the object in $_ if a provider has added it, or only a superuser can own it.
sub unwanted_object {
  return "the \L$1\E $2" if /^(?:CREATE|ALTER|COMMENT ON) (EVENT TRIGGER|SUBSCRIPTION) ($name)/;
  return "the publication $1" if /^CREATE PUBLICATION ($name) FOR ALL TABLES/;
  return "the publication $1" if /^COMMENT ON PUBLICATION ($name)/ && $left_out{"the publication $1"};
  return "the schemas of the publication $1" if /^ALTER PUBLICATION ($name) ADD TABLES IN SCHEMA/;
  if (my ($extension) = /^CREATE EXTENSION IF NOT EXISTS "?($of_provider)"? /) {
    return "the extension $extension" if $installed !~ /^$extension$/m;
  }
  # Supabase keeps the key of these rows, so they could not be read here.
  if (my ($schema) = /^(?:COPY |INSERT INTO |CREATE VIEW |SELECT pg_catalog.setval\(')"?(vault|pgsodium)"?\./) {
    my $extension = $schema eq 'vault' ? 'supabase_vault' : $schema;
    return "the encrypted data in the schema $schema" if $left_out{"the extension $extension"};
  }
  return '';
}

# Returns what an import runs in place of the statement in $_.
sub for_import {
  die "The dump must have one database: use pg_dump without --create, and not pg_dumpall.\n"
    if /^(CREATE (DATABASE|ROLE) |\\connect )/;

  # The roles of the other server do not exist here.
  $grantees{$1} = 1 if /^GRANT .* TO (?!PUBLIC\b)($name)( WITH GRANT OPTION)?;\s*\z/s;
  return '' if /^(GRANT|REVOKE|ALTER DEFAULT PRIVILEGES|SET SESSION AUTHORIZATION) /;
  return '' if /^ALTER .* OWNER TO $name;\s*\z/s;
  # The new database has nothing to drop, and an extension brings its own comment.
  return '' if /^(DROP |CREATE SCHEMA "?public"?;|COMMENT ON EXTENSION )/;
  return '' if /^ALTER (TABLE|DOMAIN) .* DROP (DEFAULT|CONSTRAINT (IF EXISTS )?$name);\s*\z/s;
  # --clean also removes large objects, and replaces some views with a stub before it drops them.
  return '' if /^(SELECT pg_catalog.lo_unlink|CREATE OR REPLACE VIEW .* AS\nSELECT\n)/;
  # Older versions do not know these.
  return '' if /^(SET transaction_timeout |\\(un)?restrict |SELECT \* FROM pg_catalog.pg_restore_)/;

  # One of Supabase's functions has this setting, which only a superuser may make.
  $left_out{"the setting log_min_messages of $2"} = 1
    if s/\A(CREATE FUNCTION ([^(\n]+).*\n    LANGUAGE .*\n)    SET "?log_min_messages"? TO .*\n/$1/;

  # The dumps of Heroku and Supabase can lack the schema of their extensions.
  print "CREATE SCHEMA IF NOT EXISTS $1;\n" if /^CREATE EXTENSION .* SCHEMA "?(heroku_ext|extensions)"?;/;
  # The application owns those extensions that it may create itself.
  return "DO \$extension\$ BEGIN $_ EXCEPTION WHEN insufficient_privilege THEN "
    . as_superuser($_) . "END \$extension\$;\n" if /^CREATE EXTENSION /;
  # Extensions such as PostGIS have tables, which only the superuser can fill.
  return as_superuser($_) if /^(INSERT INTO |SELECT pg_catalog.setval)/;
  return $_;
}

# Returns whether the line in $_ ends a statement. $quote is the quotation that it leaves open.
sub ends_statement {
  while ($quote ? /\Q$quote\E/gc : /(['"]|(?<![\w\$])\$\w*\$|--.*)/gc) {
    $quote = $quote || $1 =~ /^--/ ? '' : $1;
  }
  return !$quote && (/;\s*$/ || $statement =~ /^\\/);
}

sub copy_rows {
  print "RESET ROLE;\n" if $owner;
  print;
  while (my $row = <STDIN>) {
    print $row;
    next if $row !~ /^\\\.\r?$/;
    print qq{SET ROLE "$owner";\n} if $owner;
    return;
  }
}

sub skip_rows {
  while (my $row = <STDIN>) {
    return if $row =~ /^\\\.\r?$/;
  }
}

print qq{SET ROLE "$owner";\n} if $owner;
while (<STDIN>) {
  # Windows and "docker exec -t" change all line ends, even those in quoted text.
  if ($. == 1) {
    s/^\xEF\xBB\xBF//;
    binmode STDIN, ':crlf' if /\r$/;
  }

  if ($statement eq '' && /^(--|\s*$)/) {
    $is_complete = 1 if /^-- PostgreSQL $last_comment/;
    next;
  }
  $statement .= $_;
  next unless ends_statement();
  ($_, $statement) = ($statement, '');

  finish_database() if /^\\connect /;
  $has_paths = 0 if /^CREATE (FUNCTION|EXTENSION) /;
  if (!$has_paths && /^(CREATE (UNLOGGED |UNIQUE )?(TABLE|INDEX|MATERIALIZED)|COPY|INSERT) /) {
    print as_superuser($set_paths);
    $has_tables = $has_paths = 1;
  }

  my $has_rows = /^COPY .* FROM stdin;\s*\z/s;
  if (my $object = $owner && unwanted_object()) {
    $left_out{$object} = 1;
    skip_rows() if $has_rows;
  } elsif ($has_rows) {
    copy_rows();
  } elsif (/^ALTER TABLE .* ENABLE ROW LEVEL SECURITY;\s*\z/s) {
    # Materialized views are filled last, by their owner, whom forced policies would stop.
    push @postponed, $_;
  } elsif ($owner) {
    print for_import();
  } elsif (/^ALTER EVENT TRIGGER $name ENABLE (ALWAYS|REPLICA);/) {
    push @postponed, $_;
  } elsif (/^\\connect /) {
    # The settings of this database must not restrict the load.
    print $_, "SET ROLE NONE; SET default_transaction_read_only = off;\n";
  } elsif ($_ ne "CREATE ROLE postgres;\n") {
    print;
  }
}

die "The dump is incomplete: it lacks the line \"-- PostgreSQL $last_comment\".\n"
  unless $is_complete && $statement eq '';
finish_database();
warn "Left out: $_\n" for sort keys %left_out;
warn 'Left out: the grants to ', join(', ', sort keys %grantees), ". The role $owner may read and change all tables.\n"
  if %grantees;
PERL
}

# Takes options for the server, which has no port. Its caller has to stop it.
start_draft() {
  local options='-c listen_addresses= -c fsync=off -c log_min_messages=fatal -c shared_buffers=32MB'
  options+=' -c wal_level=minimal -c max_wal_senders=0 -c max_wal_size=256MB'
  create_draft
  pg_ctl start --silent --timeout=3600 -D "$DRAFT" -o "$options -k $DRAFT ${*@Q}"
}

load_draft() {
  adapt_dump | as_superuser "$DRAFT" psql -Xq -v ON_ERROR_STOP=1 postgres >/dev/null
}

discard_draft() {
  pg_ctl stop --silent -D "$DRAFT" --mode=immediate 2>/dev/null || true
  rm -rf "$DRAFT"
}

restore() {
  [[ ! -e $DATA ]] || fail "$DATA exists, and is not replaced: use musterctl data restore"
  trap discard_draft EXIT
  start_draft "$@"
  load_draft <"$DUMP"
  pg_ctl stop --silent -D "$DRAFT" --timeout=3600
  finish_draft
}

free_bytes() {
  df --output=avail -B1 "$CACHE_DIRECTORY" | tail -n 1
}

fail_without_room() {
  fail "The dump is not checked, because that needs at least $(numfmt --to=iec "$1") of free space."
}

# A check that has failed or was killed is repeated at the next call. One that has run out of room
# notes in the stamp how much it needs, and fails at once for a week unless it has that.
check() {
  local stamp=$CACHE_DIRECTORY/checked size reserve needed=0 free load
  discard_draft
  if [[ -e $stamp && -n $(find "$stamp" -newermt '7 days ago' ! -newermt now) ]]; then
    needed=$(<"$stamp")
    if [[ -z $needed ]]; then
      echo "The last check was on $(date -r "$stamp" +%F), so none is due."
      return
    fi
  fi

  # The real database may be on this disk, and needs room for its writes and its next dump.
  size=$(stat -c %s -)
  reserve=$((size + 2 ** 30))
  ((needed > reserve + 2 * size)) || needed=$((reserve + 2 * size))
  free=$(free_bytes)
  ((free >= needed)) || fail_without_room "$needed"

  trap discard_draft EXIT
  start_draft "$@"
  load_draft <&0 &
  load=$!
  # Indexes can make the data much larger than their dump.
  while kill -0 "$load" 2>/dev/null; do
    if (($(free_bytes) < reserve)); then
      echo $((free + reserve)) >"$stamp"
      fail_without_room $((free + reserve))
    fi
    sleep 0.5
  done
  wait "$load" || fail 'The dump does not load, so its backup cannot be restored.'

  : >"$stamp"
  echo 'The dump loads.'
}

query() {
  admin -XAtq -v ON_ERROR_STOP=1 -d postgres "$@"
}

# Prints the dump on standard input as SQL. `start` is its first five bytes, which are read already.
print_as_sql() {
  local start=$1
  if [[ $start == PGDMP ]]; then
    "$(newest_program pg_restore)" --file=- < <(printf %s "$start" && cat) ||
      fail 'If the dump is too new for this pg_restore, convert it with your own: pg_restore -f old.sql FILE'
  else
    printf %s "$start"
    cat
  fi
}

# Makes up for the owners, grants and settings that an import leaves out, and prints what it did.
finish_incoming() {
  query -d "$INCOMING" -v app="$PGUSER" -v incoming="$INCOMING" <<'SQL'
-- Policies apply to the owner of a table only if they are forced.
CREATE TEMP TABLE secured AS SELECT oid::regclass AS name, relforcerowsecurity AS was_forced
  FROM pg_class WHERE relrowsecurity AND pg_get_userbyid(relowner) = :'app';
SELECT format('ALTER TABLE %s FORCE ROW LEVEL SECURITY', name) FROM secured \gexec
SELECT format('Row-level security is now forced on %s, because %s owns them and would bypass their policies. '
  'If it should see all rows, as their former owner did, run: ALTER TABLE ... NO FORCE ROW LEVEL SECURITY',
  string_agg(name::text, ', ' ORDER BY name::text), :'app') FROM secured WHERE NOT was_forced HAVING count(*) > 0;
SELECT format('Warning: %1$s sees no rows in %2$s, because no policy lets it read them. '
  'If it had the role that a policy names, run: admin -c ''GRANT ... TO "%1$s"''',
  :'app', string_agg(name::text, ', ' ORDER BY name::text)) FROM secured
  WHERE NOT EXISTS (SELECT FROM pg_policy, unnest(polroles) AS role
    WHERE polrelid = name AND polpermissive AND polcmd IN ('r', '*')
    AND CASE role WHEN 0 THEN true ELSE pg_has_role(:'app', role, 'USAGE') END)
  HAVING count(*) > 0;
SELECT format('These views now get only the rows that the policies allow: %s',
  string_agg(DISTINCT ev_class::regclass::text, ', '))
  FROM pg_rewrite JOIN pg_depend ON classid = 'pg_rewrite'::regclass AND objid = pg_rewrite.oid
  JOIN secured ON refclassid = 'pg_class'::regclass AND refobjid = name
  WHERE ev_type = '1' AND NOT was_forced HAVING count(*) > 0;

-- Without the dump's REVOKE, every role could use these functions to act as the application.
CREATE TEMP TABLE definers AS SELECT oid::regprocedure AS name
  FROM pg_proc WHERE prosecdef AND pg_get_userbyid(proowner) = :'app';
SELECT format('REVOKE ALL ON ROUTINE %s FROM PUBLIC', name) FROM definers \gexec
SELECT format('These SECURITY DEFINER functions now have the rights and policies of %s, and no other role may call them: %s',
  :'app', string_agg(name::text, ', ' ORDER BY name::text)) FROM definers HAVING count(*) > 0;

-- Heroku and Supabase have these schemas in the search_path of their databases.
CREATE TEMP TABLE path AS SELECT '"$user", public, ' || string_agg(DISTINCT nspname, ', ') AS schemas
  FROM pg_extension JOIN pg_namespace n ON n.oid = extnamespace
  WHERE nspname IN ('heroku_ext', 'extensions') HAVING count(*) > 0;
SELECT format('ALTER DATABASE %I SET search_path = %s', :'incoming', schemas) FROM path \gexec
SELECT format('The search_path is %s, so that the extensions are found.', schemas) FROM path;
SQL
}

# The first rename keeps new sessions out, and waits five seconds for the others to end.
switch_to_incoming() {
  local former=$1 oid renames
  oid=$(query -c "SELECT oid FROM pg_database WHERE datname = '$PGDATABASE'")
  query -1 -c "ALTER DATABASE \"$PGDATABASE\" RENAME TO \"$former\"" \
    -c "ALTER DATABASE $INCOMING RENAME TO \"$PGDATABASE\"" &
  renames=$!
  while kill -0 "$renames" 2>/dev/null; do
    query -c "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datid = $oid" >/dev/null
    sleep 0.2
  done
  wait "$renames"
}

discard_incoming() {
  query -c 'SET client_min_messages = error' -c "DROP DATABASE IF EXISTS $INCOMING WITH (FORCE)"
}

import() {
  local start tables extensions notes former
  [[ ! -t 0 && $* =~ ^(--replace)?$ ]] || fail 'usage: import [--replace] <DUMP'
  LC_ALL=C read -r -N 5 start || true
  [[ $start == PGDMP || $start == --* || $start == $'\xEF\xBB\xBF--' ]] ||
    fail 'The input is no plain or custom dump of pg_dump. If it is compressed, unpack it first. Convert UTF-16 to UTF-8.'

  exec 9<"$DATA/PG_VERSION"
  flock -n 9 || fail 'Another import is running.'

  # Standard input has the dump, so the user cannot answer a question there.
  tables=$(query -d "$PGDATABASE" -c 'SELECT relid::regclass FROM pg_stat_user_tables ORDER BY relname LIMIT 10')
  [[ -z $tables || $* == --replace ]] ||
    fail "The database has tables already, such as ${tables//$'\n'/, }. To replace them all, use: import --replace"

  discard_incoming
  trap discard_incoming EXIT
  query -c "CREATE DATABASE $INCOMING OWNER \"$PGUSER\" TEMPLATE template0"
  extensions=$(query -c 'SELECT name FROM pg_available_extensions')
  notes=$(print_as_sql "$start" | adapt_dump "$PGUSER" "$extensions" | query -d "$INCOMING" >/dev/null && finish_incoming) ||
    fail 'The import has failed, and the database is unchanged.'

  former=${PGDATABASE::36}_before_$(date -u +%Y%m%d_%H%M%S_%3N)
  switch_to_incoming "$former"
  echo "The dump is imported. The former database stays until you run: admin -c 'DROP DATABASE \"$former\"'"
  [[ -z $notes ]] || echo "$notes"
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
  start | dump | restore | import | admin)
    readonly DATA=$STATE_DIRECTORY/data DRAFT=$STATE_DIRECTORY/draft DUMP=$STATE_DIRECTORY/dump.sql
    umask 077
    choose_programs
    "$@"
    ;;
  check)
    # The check has no data of its own, so it uses the same version as a restore.
    readonly DATA='' DRAFT=$CACHE_DIRECTORY/draft
    umask 077
    choose_programs
    "$@"
    ;;
  wait) wait_for_login ;;
  psql) exec "$@" ;;
  *) fail 'the first argument must be start, dump, restore, check, import, wait, psql or admin' ;;
esac
