# shellcheck shell=dash
# The functions of the step "freeze", which chooses and downloads a machine's updates. They run
# with apt.sh, which describes the files. Versions are chosen and left out with pins, so that apt
# works out what that means for the packages that depend on them.

readonly ROOT="${DPKG_ROOT:-}"

# Copies the system's sources to a new directory.
read_sources() {
  local directory="$1" list parts
  eval "$(apt-config shell list Dir::Etc::SourceList/f parts Dir::Etc::SourceParts/d)"
  mkdir "$directory"
  if [ -e "$list" ]; then
    cp -L "$list" "$directory/sources.list"
  fi
  if [ -e "$parts" ]; then
    cp -rL "$parts" "$directory/sources.list.d"
  else
    mkdir "$directory/sources.list.d"
  fi
}

# Makes the sources in a directory those of the private copy.
use_sources() {
  rm -rf sources.list sources.list.d
  cp -r "$1/." .
  # apt would leave the packages of a file: source where they are, so that they were not frozen.
  find . -path './sources.list*' -type f -exec sed -i -E 's,([[:space:]])file:/,\1copy:/,g' {} +
}

# Runs apt-get, and keeps its output in the file "output" too.
try_download() {
  local status=0
  apt_get_unlocked "$@" >output 2>&1 || status=$?
  cat output
  return "$status"
}

# A source that cannot be read keeps its old lists. Without them its pins would match nothing,
# and other sources would replace its packages.
update_lists() {
  local lists
  set -- --error-on=any --allow-releaseinfo-change-label update
  if apt_get_unlocked "$@" >output 2>&1; then
    return
  fi
  # The system's lists show which other changes of a source the operator has accepted.
  eval "$(apt-config shell lists Dir::State::Lists/d)"
  if [ -d "$lists" ]; then
    find "$lists" -maxdepth 1 -xtype f ! -name lock -exec cp -pL -t lists {} +
  fi
  if ! try_download "$@"; then
    grep -Eq '^(Hit|Get):' output || is_upgrade || exit 1
    cp output download-errors
  fi
}

# Prints a field of the os-release file on stdin.
release_field() {
  sed -n "s/^$1=//p" | tr -d "\"'"
}

system_field() {
  local file="$ROOT/etc/os-release"
  [ ! -e "$file" ] || release_field "$1" <"$file"
}

# Writes KIND INDEX to "indexes" for what install=security takes. KIND is "security", or "point" for
# Debian's own suite, because Debian publishes its less urgent fixes only in point releases.
# A line "foreign CODENAME" names a suite with the updates of another release.
classify_indexes() {
  local codename
  codename=$(system_field VERSION_CODENAME)
  ! is_upgrade || read -r _ codename <release/codenames
  private_apt apt-cache policy >output
  awk -v vendor="$(system_field ID)" -v codename="$codename" '
    function field(key) {
      return match($0, "[ ,]" key "=[^,]*") ? substr($0, RSTART + 3, RLENGTH - 3) : ""
    }
    $1 ~ /^-?[0-9]+$/ { $1 = ""; name = $0; next }
    $1 == "release" {
      is_vendor = codename != "" && tolower(field("o")) == vendor
      if (is_vendor && index(field("n") "-", codename "-") != 1) {
        if (field("n") ~ /-(security|updates)$/) print "foreign", field("n")
        next
      }
      if (field("a") ~ /-security$/ || field("n") ~ /-security$/) print "security" name
      else if (field("o") == "Debian" && field("n") == codename) print "point" name
    }
  ' output >indexes
}

# Prints NAME OLD NEW ORIGIN PRIORITY for each package in the file "names" that has an update in
# this scope, whether or not it can be installed. PRIORITY is that of apt's own candidate.
# The scope "release" ignores pins, and has what Debian offers unless another source supplies the package.
list_updates() {
  local scope="$1"
  # shellcheck disable=SC2046 # Each package becomes an argument.
  private_apt apt-cache policy $(cat names) >output
  awk -v scope="$scope" '
    function is_wanted(i) {
      if (scope == "all") return i == best
      if (!has[i, "security"] && !has[i, "point"]) return 0
      if (scope == "release") return !has[best, "other source"]
      # A preference for the whole release, as with Default-Release, includes its security suite.
      return priority[i] == priority[best] || (priority[i] >= 500 && has[best, "release priority"])
    }
    function finish(  i, j, origin) {
      for (i = 1; i <= newer && !is_wanted(i); i++) continue
      if (!best || i > newer || version[i] == old) return
      origin = "other"
      for (j = i; j <= newer; j++) if (has[j, "security"]) origin = "security"
      if (origin == "security" || !has[i, "phase"]) print name, old, version[i], origin, priority[best]
    }
    FILENAME == "indexes" { kind = $1; $1 = ""; kinds[$0] = kind; next }
    /^[^ ]/ {
      finish()
      name = substr($1, 1, length($1) - 1)
      count = newer = best = 0
      old = "-"
      split("", has)
    }
    $1 == "Candidate:" { candidate = $2 "" }
    # The versions come newest first, each followed by its indexes. Stars mark the installed one.
    sub(/^ \*\*\*/, "    ") { old = $1 "" }
    /^     [^ ]/ {
      version[++count] = $1 ""
      priority[count] = $2 + 0
      has[count, "phase"] = $3 == "(phased"
      if (old == "-") newer = count
      if (version[count] == candidate && (!best || priority[count] > priority[best])) best = count
    }
    /^      / {
      is_decisive = $1 == priority[count]
      $1 = ""
      has[count, kinds[$0]] = 1
      if (kinds[$0] == "" && / Packages$/) has[count, "other source"] = 1
      if (kinds[$0] == "point" && is_decisive) has[count, "release priority"] = 1
    }
    END { finish() }
  ' indexes output
}

# Writes the files "names" and "available", before anything is left out.
find_available() {
  local scope="$1"
  write_preferences </dev/null
  classify_indexes
  dpkg-query -W -f '${binary:Package}\n' >names
  if [ "$scope" = security ]; then
    grep -q '^security ' indexes ||
      fail 'install=security needs a source for this release whose suite ends in -security'
    # New dependencies need their version from the security suite too.
    simulate_upgrade >upgrade
    awk '$2 == "-" { print $1 }' upgrade >>names
  fi
  list_updates "$scope" >available
}

simulate_upgrade() {
  simulate --fix-broken --allow-downgrades upgrade --with-new-pkgs
}

# Prints the codename in the update of base-files, if there is one.
release_of_sources() {
  local version
  version=$(awk '$1 == "base-files" { print $3 }' available)
  [ -n "$version" ] || return 0
  mkdir base-files
  (cd base-files && apt_get_unlocked download "base-files=$version" >&2)
  dpkg-deb --extract "$(find base-files -name '*.deb')" base-files
  find base-files -type f -name os-release -exec cat {} + | release_field VERSION_CODENAME
}

# Fails if the sources lead to another release of the system than the current or the confirmed one.
assert_same_release() {
  local confirmed="$1" current next
  current=$(system_field VERSION_CODENAME)
  [ -n "$current" ] || return 0
  next=$(release_of_sources)
  case $next in
    '' | "$current") ;;
    "$confirmed") echo "$next" >next-release ;;
    *) fail "the sources lead from $current to the release $next. Change them back, or confirm the upgrade with release=$next of \`musterctl updates set\`" ;;
  esac
}

# A release= that muster 0.5.0 has stored allows no removals, and must not end in a mix of two releases.
assert_no_partial_release() {
  [ ! -e next-release ] || [ ! -s kept-back ] ||
    fail "only a part of the next release could be installed. For a complete upgrade, run \`musterctl updates set release=$(cat next-release)\` again"
}

# Leaves out the updates of other releases, which come without a new base-files: a source named
# stable-security has those of the next release from one day to the next.
exclude_other_releases() {
  local confirmed="$1" suites suite
  suites=$(awk -v own="$confirmed-" '$1 == "foreign" && index($2, own) != 1 && !seen[$2]++ { printf " %s", $2 }' indexes)
  [ -n "$suites" ] || return 0
  for suite in $suites; do
    printf 'Package: *\nPin: release n=%s\nPin-Priority: -1\n\n' "$suite"
  done >>excluded
  list_updates all >upgrade
  write_preferences <excluded
  list_updates all >allowed
  cmp -s upgrade allowed || echo "E: Repository of another release:$suites" >>download-errors
}

# Takes packages, a version and a priority.
print_pin() {
  printf 'Package: %s\nPin: version %s\nPin-Priority: %s\n\n' "$@"
}

# Takes a package and the name of a setting.
debconf_value() {
  debconf-show "$1" | sed -n "s,^. $2: *,,p"
}

# Succeeds if one of the disks in a list of debconf does not exist.
has_missing_disk() {
  local disk
  for disk in $1; do
    [ -e "${disk%,}" ] || return 0
  done
  return 1
}

# Succeeds if the update of grub-pc would have to ask for a disk, which fails without a terminal.
grub_pc_needs_disk() {
  local disks
  grep -q '^grub-pc ' available || return 1
  [ -e "$ROOT/boot/grub/i386-pc/core.img" ] || return 1
  [ "$(debconf_value grub-pc grub-pc/cloud_style_installation)" != true ] || return 1
  disks=$(debconf_value grub-pc grub-pc/install_devices)
  ! has_missing_disk "$disks" || return 0
  [ -z "$disks" ] && [ "$(system_field ID)" = debian ] &&
    [ "$(debconf_value grub-pc grub-pc/install_devices_empty)" = false ]
}

# Succeeds if Ubuntu's boot loader would be written to an EFI partition that does not exist.
grub_efi_needs_disk() {
  local owners settings
  grep -Eq '^(grub-efi-|shim-signed )' available || return 1
  [ -e "$ROOT/usr/lib/grub/grub-multi-install" ] || return 1
  # The packages that own these settings differ between images.
  owners=$(grep -E '^(grub-|shim-signed$)' names)
  # shellcheck disable=SC2086 # Each package becomes an argument.
  settings=$(debconf-show $owners)
  ! echo "$settings" | grep -q ' grub-efi/cloud_style_installation: true' || return 1
  has_missing_disk "$(echo "$settings" | sed -n 's,^. grub-efi/install_devices: *,,p')"
}

exclude_stale_grub() {
  if grub_pc_needs_disk; then
    touch grub-needs-disk
    print_pin 'grub-pc src:grub2' '*' -1 >>excluded
  fi
  if grub_efi_needs_disk; then
    touch grub-needs-disk
    print_pin 'grub-efi-* shim-signed' '*' -1 >>excluded
  fi
}

# Allows only the versions in the file "upgrade". `apt-get install` resolves anew, and would add
# recommended packages and those of the same source, even if they need a removal.
pin_to_upgrade() {
  local name new
  {
    while read -r name _ new _; do
      print_pin "$name" "$new" 990
    done <upgrade
    print_pin '*:any' '*' -1
  } | write_preferences
}

# Writes the file "wanted": the updates that apt can install with the pins in the file "excluded".
select_updates() {
  local scope="$1" name new priority lowest=1
  write_preferences <excluded
  list_updates "$scope" >allowed
  if [ "$scope" = security ]; then
    # Without these pins, a later version from another source would hide a security update.
    while read -r name _ new _ priority; do
      print_pin "$name" "$new" $((priority + 1))
    done <allowed >preferred
    cat excluded preferred | write_preferences
  fi
  # A source of low priority, like backports, must not stand in for one that was never read.
  [ ! -e download-errors ] || lowest=500
  simulate_upgrade >upgrade
  awk -v lowest="$lowest" '
    FILENAME == "allowed" { if ($5 >= lowest) allowed[$1, $3]; next }
    ($1, $3) in allowed
  ' allowed upgrade >wanted
  with_wanted apt_get -s >output 2>&1 || pin_to_upgrade
}

# Runs a command with the arguments that make apt-get install the file "wanted".
with_wanted() {
  # shellcheck disable=SC2046 # Each package becomes an argument.
  "$@" install --only-upgrade --no-remove --fix-broken $(plan_to_arguments <wanted)
}

# Downloads the updates, without the packages that their source does not deliver.
download_updates() {
  local scope="$1" missing
  select_updates "$scope"
  if with_wanted try_download --download-only; then
    return
  fi
  # Other failures, such as a full disk, are not the fault of a source.
  grep -q '^Err:' output || exit 1
  cat output >>download-errors
  with_wanted apt_get_unlocked -qq --download-only --print-uris >output
  missing=$(awk '$2 ~ /_.*\.deb$/ { sub(/_.*/, ":any", $2); printf "%s ", $2 }' output)
  [ -z "$missing" ] || print_pin "$missing" '*' -1 >>excluded
  select_updates "$scope"
  with_wanted apt_get_unlocked --download-only
}

# Writes the files "plan", "kept-back", "source-packages", and "records" with apt's description of
# each planned version. Takes the function that supplies the arguments of apt-get.
write_plan() {
  "$1" simulate >upgrade
  awk '
    FILENAME == "allowed" { origin[$1, $3] = $4; next }
    { print $1, $2, $3, (($1, $3) in origin ? origin[$1, $3] : $4) }
  ' allowed upgrade >plan
  awk '
    FILENAME == "plan" { planned[$1]; next }
    $2 != "-" && !($1 in planned) { print $1, $4 }
  ' plan available >kept-back
  : >records
  [ -s plan ] || return 0
  # shellcheck disable=SC2046 # Each package becomes an argument.
  private_apt apt-cache show $(awk '{ print $1 "=" $3 }' plan) >records
  awk '/^Package:/ { name = $2 } /^Source:/ && $2 != name { print name, $2 }' records >source-packages
}

# Plans and downloads an ordinary update. Only a plan shows whether there is a new kernel.
freeze_updates() {
  local scope="$1" shortage
  download_updates "$scope"
  write_plan with_wanted
  shortage=$(exclude_for_full_boot)
  if [ -n "$shortage" ]; then
    write_result boot-shortage "$shortage"
    download_updates "$scope"
    write_plan with_wanted
  else
    rm -f boot-shortage
  fi
  assert_no_partial_release
}

# Takes "all" or "security", the confirmed release or "-", and SOURCE=VERSION for each skip.
step_freeze() {
  local scope="$1" release="$2" skip
  shift 2
  rm -f frozen
  restore_sources_after_undo
  rm -rf release begun installed found needed-bytes next-release
  rm -rf base-files download-errors grub-needs-disk preferences source-packages
  create_once failing
  command -v apt-get >/dev/null || fail 'this system has no apt'
  choose_upgrade "$release"
  read_sources found
  use_sources found
  update_lists
  if is_upgrade; then
    read -r _ release <release/codenames
    switch_sources
    find_available all
    assert_next_release
  else
    find_available "$scope"
    assert_same_release "$release"
  fi
  apt_get_unlocked autoclean
  : >excluded
  exclude_other_releases "$release"
  for skip in "$@"; do
    # A stored skip names a binary package if it comes from a plan without source packages.
    print_pin "src:${skip%%=*}:any ${skip%%=*}:any" "${skip#*=}" -1
  done >>excluded
  exclude_stale_grub
  if is_upgrade; then
    freeze_upgrade
    rm -f boot-shortage
  else
    freeze_updates "$scope"
  fi
  installed_bytes >needed-bytes
  list_versions >versions
  if grep -q ' security$' plan kept-back; then
    create_once security
  else
    rm -f security
  fi
  write_result frozen "$FREEZE_ID"
  [ -e download-errors ] || rm failing
  sync -f .
}
