# shellcheck shell=sh
# set-url, set-login and restore share these functions. They run on your computer.
cluster='' prefix='' flags='' operand=''

# fail STATUS LINE...
fail() {
  status=$1
  shift
  printf '%s\n' "$@" >&2
  exit "$status"
}

# read_arguments USAGE ARGUMENT... takes one operand, and the options that USAGE has in brackets.
read_arguments() {
  usage="usage: $1"
  shift
  while [ $# -gt 0 ]; do
    case $1:$usage in
      --cluster:*"[$1 "*) cluster=${2:?$usage} && shift ;;
      --env:*"[$1 "*) prefix=${2:?$usage}- && shift ;;
      --*:*"[$1]"*) flags="$flags $1" ;;
      -*) fail 2 "$usage" ;;
      *)
        [ -z "$operand" ] || fail 2 "$usage"
        operand=$1
        ;;
    esac
    shift
  done
  [ -n "$operand" ] || fail 2 "$usage"
}

has_flag() { case $flags in *"$1"*) ;; *) return 1 ;; esac; }
ctl() { musterctl ${cluster:+"--cluster=$cluster"} "$@"; }
sql() { ctl run "${prefix}pg-db@" -- /srv/pg/primary psql -XAtq -v ON_ERROR_STOP=1; }

check_database_name() {
  expr "x$1" : 'x[a-z][a-z0-9-]\{0,39\}$' >/dev/null ||
    fail 2 'The name must begin with a letter, and have up to 40 of a-z 0-9 -'
  case $1 in postgres | template[01]) fail 2 "$1 belongs to PostgreSQL. Choose another name." ;; esac
}

# create_login DATABASE LOGIN PASSWORD also creates the database if it is missing.
# The role DATABASE owns the tables, also those that a login creates. The log must not get the password.
create_login() {
  sql <<END
SET log_min_error_statement = panic;
SET log_min_duration_statement = -1;
SET log_statement = none;
SELECT 'CREATE ROLE "$1"' WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = '$1') \gexec
SELECT 'CREATE DATABASE "$1" OWNER "$1"' WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = '$1') \gexec
REVOKE ALL ON DATABASE "$1" FROM PUBLIC;
CREATE ROLE "$2" LOGIN PASSWORD '$3' IN ROLE "$1";
ALTER ROLE "$2" SET role = '$1';
END
}

# retire_logins PATTERN LOGIN SECRET disables the matching logins that are older than LOGIN.
retire_logins() {
  statements=$(echo "SELECT format('ALTER ROLE %I NOLOGIN PASSWORD NULL;', rolname) FROM pg_roles
    WHERE rolcanlogin AND rolname ~ '^$1\$' AND rolname < '$2'" | sql)
  [ -n "$statements" ] || return 0
  missing=$(ctl list-machines --state=absent,away --no-legend --fields=machine)
  [ -z "$missing" ] ||
    fail 1 'The earlier logins stay valid, because clients on an absent or away machine may use them.' \
      'Bring that machine back or forget it, and run this again.'
  # An undo of the secret would bring back a login that no longer works.
  ctl credential discard "$3"
  echo "$statements" | sql
}
