# shellcheck shell=dash
# The script of muster-freeze.service and muster-install.service. It must not be a child of musterd,
# because muster's own package restarts musterd, which would kill dpkg.
# Arguments: the step; the id of the freeze; the step's argument; the directory of the copy; the
# directory of the logs; further arguments of the freeze, whose functions are in freeze.sh.
#
# It keeps a private copy of apt's sources, lists and cache, so that an installation needs no
# network and gets the frozen versions even if the archive has dropped them. Its results are these
# files beside that copy:
# - frozen: the id of the freeze, once "plan" and "kept-back" are complete.
# - plan: lines of NAME OLD NEW ORIGIN. OLD is "-" for a new package.
# - kept-back: lines of NAME ORIGIN, for the updates that are not in the plan.
# - source-packages: lines of NAME SOURCE, for the packages of the plan where these differ.
# - needed-bytes: the size of the new files, which the undo's check for space reads.
# - preferences: the pins with which the plan was made.
# - download-errors: apt's output, if the freeze went on without a source or a package.
# - grub-needs-disk: GRUB is left out, because its update would fail.
# - boot-shortage: why a kernel or another package is left out for lack of room in /boot.
# - versions: what was installed at the freeze, or after the installation.
# - begun: dpkg may have run.
# - installed: the boot id in which dpkg has succeeded.
# - failing, security: their times say since when downloads fail and security updates wait.
# - release, upgrading: see release.sh.
# The file "disk-full" is beside the logs, and says that the last freeze had no room for the copy.
set -eu

readonly STEP="$1" FREEZE_ID="$2" ARGUMENT="$3" DIRECTORY="$4" LOGS="$5"
readonly LOG="$LOGS/$STEP-$FREEZE_ID.log"

export LC_ALL=C DEBIAN_FRONTEND=noninteractive UCF_FORCE_CONFFOLD=1
export NEEDRESTART_SUSPEND=1 APT_LISTCHANGES_FRONTEND=none APT_LISTBUGS_FRONTEND=none

# musterd looks in the log for lines that begin like apt's errors.
fail() {
  echo "E: $*" >&2
  exit 1
}

end_step() {
  cat "$LOG" >&3
  [ "$STEP" != freeze ] || note_full_disk "$1"
}

# Runs a command in the directory of the copy. Its output goes to the log, and at the end to the
# journal, which is kept open as descriptor 3.
run_logged() {
  rm -f "$LOGS"/*.log
  exec 3>&1 >"$LOG" 2>&1 </dev/null
  trap 'end_step $?' EXIT
  # Lists of packages are split into words, and are no patterns.
  set -f
  mkdir -p "$DIRECTORY/lists/partial" "$DIRECTORY/archives/partial"
  cd "$DIRECTORY"
  "$@"
}

# Creates an empty file. One that exists keeps its time.
create_once() {
  [ -e "$1" ] || touch "$1"
}

# The file appears only when everything that was written before it is on disk.
write_result() {
  local file="$1" text="$2"
  echo "$text" >"$file.new"
  sync -f .
  mv "$file.new" "$file"
}

# Puts the pins on stdin before those of the system, because the first pin that matches decides.
write_preferences() {
  local file
  eval "$(apt-config shell file Dir::Etc::Preferences/f)"
  cat >preferences
  [ ! -e "$file" ] || cat "$file" >>preferences
}

# Runs apt-get or apt-cache on the private copy.
private_apt() {
  local program="$1"
  shift
  "$program" \
    -o Dir::State::Lists="$DIRECTORY/lists" \
    -o Dir::Cache::Archives="$DIRECTORY/archives" \
    -o Dir::Cache::PkgCache= \
    -o Dir::Cache::SrcPkgCache= \
    -o Dir::Etc::SourceList="$DIRECTORY/sources.list" \
    -o Dir::Etc::SourceParts="$DIRECTORY/sources.list.d" \
    -o Dir::Etc::Preferences="$DIRECTORY/preferences" \
    -o APT::Get::Never-Include-Phased-Updates=true \
    "$@" 3>&-
}

# apt 3.1 has changed its default solver. Naming one gives the same plan with each version.
apt_get() {
  private_apt apt-get -q -y \
    -o APT::Solver=internal \
    -o APT::Get::AutomaticRemove=false \
    -o DPkg::Lock::Timeout=600 \
    -o Dpkg::Use-Pty=0 \
    -o Dpkg::Options::=--force-confdef \
    -o Dpkg::Options::=--force-confold \
    "$@"
}

# This is for commands that change only the private copy. An interrupted dpkg does not hinder them.
apt_get_unlocked() {
  apt_get -o Debug::NoLocking=true "$@"
}

# Prints the plan of an apt-get command. A package that only has to be configured has OLD = NEW.
simulate() {
  local output
  output=$(apt_get -s "$@")
  printf '%s\n' "$output" | awk '
    $1 == "Inst" {
      seen[$2]
      upgrade = $3 ~ /^\[/
      old = upgrade ? substr($3, 2, length($3) - 2) : "-"
      print $2, old, substr($(3 + upgrade), 2), (/\(.*-security[ ,]/ ? "security" : "other")
    }
    $1 == "Conf" && !($2 in seen) { print $2, substr($3, 2), substr($3, 2), "other" }
  ' | sort -u
}

# New dependencies are left to apt, which then marks them as automatically installed.
plan_to_arguments() {
  awk '$2 != "-" { print $1 "=" $3 }'
}

list_versions() {
  dpkg-query -W -f '${db:Status-Status} ${Package} ${Architecture} ${Version}\n' | awk '
    $1 != "config-files" && $1 != "not-installed" {
      print $2, $4
      print $2 ":" $3, $4
    }
  '
}

package_state() {
  dpkg-query -W -f '${db:Status-Want} ${db:Status-Status} ${Version}\n' "$1" 2>/dev/null | head -n 1
}

# Prints the plan without what was held, removed or upgraded by hand since the freeze.
list_pending() {
  local name old new state
  while read -r name old new _; do
    [ "$old" != - ] || continue
    state=$(package_state "$name")
    case $state in
      'install installed '*) dpkg --compare-versions "${state##* }" lt "$new" || continue ;;
      'install config-files '* | 'install not-installed '*) continue ;;
      'install '*) ;;
      *) continue ;;
    esac
    echo "$name $old $new"
  done <plan
}

# apt never offers to remove the kernel that runs, or the newest one.
list_old_kernels() {
  apt_get -s autoremove | awk '$1 == "Remv" && $2 ~ /^linux-.*[0-9]\.[0-9]/ { print $2 }'
}

remove_old_kernels() {
  local kernels
  kernels=$(list_old_kernels)
  if [ -n "$kernels" ]; then
    # shellcheck disable=SC2086 # Each package becomes an argument.
    apt_get --no-download purge $kernels
  fi
}

# Fails if this apt-get command would install a version that is not in the plan.
assert_only_frozen() {
  local changes extra
  changes=$(simulate "$@")
  extra=$(printf '%s\n' "$changes" | awk '
    FILENAME == "plan" { planned[$1, $3]; next }
    $2 != $3 && !(($1, $3) in planned) { printf " %s", $1 }
  ' plan -)
  [ -z "$extra" ] || fail "these packages are needed now, but were not frozen:$extra"
}

assert_all_installed() {
  local left
  left=$(
    list_pending
    dpkg --audit
  )
  # shellcheck disable=SC2086 # This joins the lines.
  [ -z "$left" ] || fail 'not installed:' $left
}

install_updates() {
  # shellcheck disable=SC2046 # Each package becomes an argument.
  set -- install --only-upgrade --no-remove --no-download --fix-broken \
    $(list_pending | plan_to_arguments)
  assert_only_frozen "$@"
  apt_get "$@"
}

step_install() {
  local boot_id="$1"
  [ "$(cat frozen)" = "$FREEZE_ID" ] || fail 'the packages of this freeze are gone'
  # A freeze that muster 0.4.0 has stored has no pins of its own.
  [ -e preferences ] || write_preferences </dev/null
  touch begun
  sync -f .
  # apt refuses to work after an interrupted dpkg. What this cannot configure, apt replaces below.
  dpkg --force-confdef --force-confold --configure -a 3>&- || true
  remove_old_kernels || true
  if is_upgrade; then
    install_upgrade
  else
    install_updates
  fi
  assert_all_installed
  apt_get clean
  list_versions >versions
  grep -q ' security$' kept-back || rm -f security
  write_result installed "$boot_id"
  rm -f needed-bytes
  ! is_upgrade || rm upgrading
  sync -f .
}

shift 5
case $STEP in
  freeze) run_logged step_freeze "$ARGUMENT" "$@" ;;
  install) run_logged step_install "$ARGUMENT" ;;
  *) fail "unknown step: $STEP" ;;
esac
