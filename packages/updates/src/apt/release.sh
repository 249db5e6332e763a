# shellcheck shell=dash
# The functions that take a machine to the next release of Debian. They run with apt.sh and
# freeze.sh. A freeze that fails here has refused the upgrade, and has changed nothing.
#
# musterd sets these variables for the freeze:
# - UPGRADE: "yes" or "forced", if the sources may be changed to the confirmed release.
# - UNDO_REFUSAL: why the machine could not roll the upgrade back.
# - STICKY_PROGRAMS: UNIT=PATH for each program of a sticky unit.
#
# The directory "release" exists only if the freeze is an upgrade. It has these files:
# - a file that is named after the id of the freeze. A stored directory without it belongs to another freeze.
# - codenames: FROM TO.
# - found, new: the sources as they were at the freeze, and as the installation writes them.
# - old: the sources for the time after an undo, if they had been changed by hand beforehand.
# - vendors, removals, holds: the sources that stay as they are, and two lists of packages.
# - additions: the packages that are installed although no other needs them.
# - sticky: lines of PACKAGE UNIT, for the programs of sticky units.
# - needed-bytes: the free space that the installation needs.
# - needs-undo: the installation must not begin unless the old files are kept.
#
# The file "upgrading" has the codenames too. It exists from the first change until the upgrade has
# succeeded or was undone.

# The undo needs this much beside the new files; see keep.pl.
readonly UPGRADE_MARGIN_BYTES=$((512 << 20))

is_upgrade() {
  [ -e "release/$FREEZE_ID" ]
}

# Creates the directory "release" if this freeze is an upgrade.
choose_upgrade() {
  local confirmed="$1" current codenames
  current=$(system_field VERSION_CODENAME)
  if [ -n "${UPGRADE:-}" ] && [ "$current" != "$confirmed" ]; then
    codenames="${current:-unknown} $confirmed"
  elif grep -qs " $current\$" upgrading; then
    # A system has its new name long before dpkg has finished, so a repair must complete the upgrade.
    codenames=$(cat upgrading)
  else
    return 0
  fi
  mkdir release
  echo "$codenames" >release/codenames
  touch "release/$FREEZE_ID"
  [ "$(system_field ID)" = debian ] ||
    fail "muster upgrades only Debian. Upgrade this system with its own program, such as do-release-upgrade"
}

# Prints FILE NUMBER SUITE CODENAME SITE for each entry of the sources. CODENAME is "-" unless the
# Release file says that the entry is Debian's own. apt would report that only for suites with packages.
list_source_entries() {
  # shellcheck disable=SC2016 # apt fills these in.
  private_apt apt-get indextargets --no-release-info \
    --format '$(SOURCESENTRY)|$(RELEASE)|$(SITE)|$(FILENAME)|$(METAKEY)' >output
  # shellcheck disable=SC2153 # apt.sh sets it.
  awk -F '|' -v prefix="$DIRECTORY/" '
    function read_release(file,  line) {
      while ((getline line <file) > 0 && line !~ /^(MD5Sum|SHA[0-9]+):/) {
        if (line ~ /^Origin: Debian( Backports)?$/) is_debian = 1
        if (sub(/^Codename: /, "", line)) codename = line
      }
      close(file)
    }
    {
      is_debian = codename = ""
      gsub("/", "_", $5)
      stem = substr($4, 1, index($4, "_" $5))
      read_release(stem "InRelease")
      read_release(stem "Release")
      split(substr($1, length(prefix) + 1), place, ":")
      print place[1], place[2], ($2 == "" ? "/" : $2), (is_debian && codename ? codename : "-"), $3
    }
  ' output | sort -u
}

# Prints a file of release/found, in which Debian's suites of one release are those of another.
# apt numbers the lines of a .list file, and the paragraphs of a .sources file.
change_suites() {
  local file="$1" from="$2" to="$3"
  awk -v file="$file" -v from="$from" -v to="$to" '
    function change_words(number, text,  done, word) {
      while (match(text, /[^ \t\r]+/)) {
        word = substr(text, RSTART, RLENGTH)
        done = done substr(text, 1, RSTART - 1) ((number, word) in suite ? suite[number, word] : word)
        text = substr(text, RSTART + RLENGTH)
      }
      return done text
    }
    FILENAME == "release/entries" {
      if ($1 == file && index($4 "-", from "-") == 1) suite[$2, $3] = to substr($4, length(from) + 1)
      next
    }
    file !~ /\.sources$/ { print change_words(FNR, $0); next }
    /^\r?$/ { is_open = 0 }
    /^[^# \t\r]/ {
      if (!is_open) paragraph++
      is_open = 1
      is_suites = tolower($0) ~ /^suites[ \t]*:/
    }
    /^#/ || !is_suites { print; next }
    {
      start = /^[ \t]/ ? 0 : index($0, ":")
      print substr($0, 1, start) change_words(paragraph, substr($0, start + 1))
    }
  ' release/entries "release/found/$file"
}

# Copies release/found to a directory, and changes Debian's entries there from one release to another.
change_sources() {
  local directory="$1" from="$2" to="$3" files file
  cp -a release/found "$directory"
  files=$(awk -v from="$from-" 'index($4 "-", from) == 1 { print $1 }' release/entries | sort -u)
  for file in $files; do
    change_suites "$file" "$from" "$to" >"$directory/$file"
  done
}

# Turns the names of files in the private copy, which are on stdin, into a line of the system's paths.
to_source_paths() {
  local list parts file
  eval "$(apt-config shell list Dir::Etc::SourceList/f parts Dir::Etc::SourceParts/d)"
  sort -u | while read -r file; do
    if [ "$file" = sources.list ]; then echo "$list"; else echo "$parts${file#*/}"; fi
  done | xargs
}

assert_sources_answer() {
  local files
  [ -e download-errors ] || return 0
  files=$(awk '/^Err:/ { print $2 }' download-errors |
    grep -rlsF -f - sources.list sources.list.d | to_source_paths)
  fail "an upgrade needs all sources and packages. Check the name of the release, and correct or remove this source${files:+ in: $files}"
}

# apt refuses to work once no source has its default release.
assert_no_old_default() {
  local from="$1" to="$2" default='' main parts files
  eval "$(apt-config shell default APT::Default-Release main Dir::Etc::Main/f parts Dir::Etc::Parts/d)"
  case $default in
    *"$to"*) ;;
    *"$from"* | *oldstable*)
      files=$(grep -Rils '^[^#/]*Default-Release' "$main" "$parts" | xargs)
      fail "APT::Default-Release keeps apt on $from. Remove that setting from: $files"
      ;;
  esac
}

# Makes the private copy lead to the next release. The lists of the present sources are read already.
switch_sources() {
  local from to left
  read -r from to <release/codenames
  assert_no_old_default "$from" "$to"
  assert_sources_answer
  mv found release/found
  list_source_entries >release/entries
  awk '$4 == "-" { print $5, $3 }' release/entries | sort -u >release/vendors
  change_sources release/new "$from" "$to"
  if ! grep -q " $from [^ ]*\$" release/entries && [ ! -e upgrading ]; then
    change_sources release/old "$to" "$from"
  fi
  if diff -rq release/found release/new; then
    return
  fi
  use_sources release/new
  update_lists
  assert_sources_answer
  list_source_entries >release/entries
  # apt lists only the first of two equal entries, so the second one appears only now.
  left=$(awk -v from="$from-" 'index($4 "-", from) == 1 { print $1 }' release/entries | to_source_paths)
  [ -z "$left" ] ||
    fail "muster cannot change all of Debian's sources. Remove an entry that is listed twice, or replace $from with $to by hand, in: $left"
  [ "${UPGRADE:-}" = forced ] || touch release/needs-undo
}

# The major version of base-files is the number of the release, even before it is published.
assert_next_release() {
  local from to next old new
  read -r from to <release/codenames
  [ "$(system_field VERSION_CODENAME)" != "$to" ] || return 0
  next=$(release_of_sources)
  [ "$next" = "$to" ] ||
    fail "apt would not install base-files of $to. It has to be a later release than $from, and no pin may hold it back"
  old=$(awk '$1 == "base-files" { print int($2) }' available)
  new=$(awk '$1 == "base-files" { print int($3) }' available)
  [ "$new" -le $((old + 1)) ] ||
    fail "$to is Debian $new, and an upgrade cannot skip a release. Upgrade to Debian $((old + 1)) first"
}

# Succeeds if the machine has a package that is not on hold.
has_package() {
  package_state "$1" | grep -Ev ' (config-files|not-installed) ' | grep -q '^install '
}

# Prints the packages to which Debian 13 has moved files of this machine, and that nothing depends on.
list_split_packages() {
  grep -q '^bookworm ' release/codenames || return 0
  if grep -qs '^[^#]' "$ROOT/etc/crypttab"; then echo systemd-cryptsetup; fi
  if has_package tzdata; then echo tzdata-legacy; fi
  if has_package procps || has_package iputils-ping; then echo linux-sysctl-defaults; fi
  if has_package docker.io; then echo docker-cli; fi
  if has_package mariadb-client; then echo mariadb-client-compat; fi
}

# Runs a command with the arguments that make apt-get upgrade the whole system.
with_full_upgrade() {
  # shellcheck disable=SC2046 # Each package becomes an argument.
  "$@" --fix-broken dist-upgrade $(cat release/additions)
}

list_removals() {
  with_full_upgrade apt_get -s >output
  awk '$1 == "Remv" { print $2 }' output | sort
}

# Prints the packages that one of the plan both provides and replaces, as libssl3t64 does libssl3.
list_renamed() {
  awk '
    /^Package:/ { split("", count) }
    sub(/^(Provides|Replaces):/, "") {
      gsub(/\([^)]*\)|:any|,/, " ")
      split("", seen)
      for (i = 1; i <= NF; i++) if (!seen[$i]++ && ++count[$i] == 2) print $i
    }
  ' records
}

list_sticky_packages() {
  local program name
  for program in ${STICKY_PROGRAMS:-}; do
    dpkg-query -S "${program#*=}" 2>/dev/null | sed -n 's/^\([^ :]*\):.*/\1/p' | while read -r name; do
      echo "$name ${program%%=*}"
    done
  done
}

assert_no_loss() {
  local losses
  list_renamed >release/renamed
  apt-mark showmanual >release/manual
  losses=$(awk '
    FILENAME ~ /renamed$/ { renamed[$1]; next }
    FILENAME !~ /removals$/ { needed[$1]; next }
    { name = $1; sub(/:.*/, "", name) }
    name in renamed { next }
    $1 in needed || name ~ /^(muster|haproxy|openssh-server|postgresql-[0-9]+)$/ { printf " %s", $1 }
  ' release/renamed release/manual release/sticky release/removals)
  [ -z "$losses" ] ||
    fail "the upgrade would remove packages that are in use or were installed on purpose. Replace or remove them, or give them up with \`apt-mark auto\`:$losses"
}

assert_complete() {
  local left
  [ ! -e grub-needs-disk ] ||
    fail "GRUB is set up for a disk that does not exist. Run \`dpkg-reconfigure grub-pc\`"
  list_updates release >upgrade
  left=$(awk '
    FILENAME != "upgrade" { changed[$1]; next }
    $2 != "-" && !($1 in changed) { print $1 }
  ' plan release/removals upgrade | xargs)
  [ -z "$left" ] ||
    fail "the upgrade would leave packages behind. End their holds, skips or pins, or remove the packages that need them: $left"
}

assert_undo_possible() {
  local refusal="${UNDO_REFUSAL:-}"
  [ -e release/needs-undo ] || return 0
  # The undo itself finds this out only when it is too late; see restore.pl.
  if has_new_kernel && ! grep -q '^BOOT_IMAGE=' "$ROOT/proc/cmdline"; then
    refusal='it was not booted by GRUB'
  fi
  [ -z "$refusal" ] ||
    fail "the machine could not roll the upgrade back, because $refusal. Change that, or add --force"
}

# These images need a new boot loader on the EFI partition, which no undo restores (Debian bug 1132330).
assert_no_arm64_cloud_image() {
  grep -q '^bookworm ' release/codenames && [ ! -e upgrading ] || return 0
  [ -e "$ROOT/etc/cloud-release" ] && [ -d "$ROOT/sys/firmware/efi" ] || return 0
  has_package grub-efi-arm64-bin && ! has_package grub-cloud-arm64 || return 0
  fail "Debian's arm64 cloud image may not boot afterwards. Upgrade it by hand, and before the reboot run: touch /etc/grub.d/enable_cloud && apt install grub-cloud-arm64"
}

# Takes the bytes that still have to be downloaded.
assert_upgrade_fits() {
  local needed
  needed=$(cat release/needed-bytes)
  assert_free /usr $((needed + $1)) 'the upgrade'
  has_new_kernel && [ -d "$ROOT/boot" ] || return 0
  # The old kernel gets a new initrd too.
  needed=$(boot_bytes 2 2)
  assert_free /boot "$needed" 'the new kernel'
}

# Plans, checks and downloads the upgrade, with the pins in the file "excluded".
freeze_upgrade() {
  local missing
  assert_no_arm64_cloud_image
  write_preferences <excluded
  list_updates all >allowed
  list_split_packages >release/additions
  write_plan with_full_upgrade
  list_removals >release/removals
  apt-mark showhold >release/holds
  list_sticky_packages >release/sticky
  echo $(($(installed_bytes) + UPGRADE_MARGIN_BYTES)) >release/needed-bytes
  assert_complete
  assert_no_loss
  assert_undo_possible
  with_full_upgrade apt_get_unlocked -qq --download-only --print-uris >output
  missing=$(awk '$2 ~ /\.deb$/ { sum += $3 } END { printf "%.0f", sum }' output)
  assert_upgrade_fits "$missing"
  with_full_upgrade apt_get_unlocked --download-only
  # An operator has finished the upgrade by hand.
  [ -s plan ] || rm -rf release upgrading
}

# Succeeds if the system has the sources that are in this directory.
has_sources() {
  rm -rf release/now
  read_sources release/now && diff -rq "$1" release/now
}

# Gives the system those files of a directory that differ from its own. has_sources has read these.
write_sources() {
  local directory="$1" list parts file target
  eval "$(apt-config shell list Dir::Etc::SourceList/f parts Dir::Etc::SourceParts/d)"
  find "$directory" -type f -printf '%P\n' | while read -r file; do
    if cmp -s "$directory/$file" "release/now/$file"; then continue; fi
    target=$list
    [ "$file" = sources.list ] || target=$parts${file#*/}
    cp -p "$directory/$file" "$target.dpkg-new"
    sync "$target.dpkg-new"
    mv "$target.dpkg-new" "$target"
  done
}

# An undo brings back the sources from before the installation. If these had been changed by hand,
# the old system would get no more updates, and the next `apt-get install` would mix two releases.
restore_sources_after_undo() {
  [ -d release/old ] && [ -e release/begun ] && [ ! -e upgrading ] && [ ! -e installed ] || return 0
  if has_sources release/found; then
    write_sources release/old
  fi
}

# Lets each network card keep its name, which a new systemd or kernel may derive differently.
keep_interface_names() {
  local device properties
  command -v udevadm >/dev/null || return 0
  find "$ROOT/sys/class/net" -type l ! -lname '*/virtual/*' | while read -r device; do
    properties=$(udevadm info --query=property "$device")
    # Other names come from the kernel, or from a file of the operator.
    printf '%s\n' "$properties" | awk -F = -v name="${device##*/}" -v directory="$ROOT/etc/systemd/network" '
      { has[$1] = $2 }
      END {
        if (has["ID_NET_LINK_FILE"] !~ /\/99-default\.link$/ || has["ID_NET_NAME"] != name) exit
        if (name ~ /^eth[0-9]/ || has["ID_NET_NAME_MAC"] == "" || has["ID_NET_DRIVER"] == "") exit
        file = directory "/98-muster-" name ".link"
        print "# muster has kept this name during an upgrade of Debian.\n[Match]" >file
        print "Property=ID_NET_NAME_MAC=" has["ID_NET_NAME_MAC"] "\nDriver=" has["ID_NET_DRIVER"] >file
        print "[Link]\nName=" name "\nAlternativeNamesPolicy=database onboard slot path" >file
      }
    '
  done
}

# Debian 13 no longer reads /etc/sysctl.conf, and moves /tmp into memory. A soak would miss both.
keep_settings_of_bookworm() {
  local mask="$ROOT/etc/systemd/system/tmp.mount"
  if grep -qs '^[[:space:]]*[^#;[:space:]]' "$ROOT/etc/sysctl.conf"; then
    mkdir -p "$ROOT/etc/sysctl.d"
    cp "$ROOT/etc/sysctl.conf" "$ROOT/etc/sysctl.d/99-sysctl.muster.conf"
  fi
  if [ ! -e "$mask" ] && ! mountpoint -q "$ROOT/tmp"; then
    mkdir -p "${mask%/*}"
    ln -sf /dev/null "$mask"
  fi
}

# Runs in place of an ordinary installation. Each check comes before the first change.
install_upgrade() {
  has_sources release/found || fail "apt's sources have changed since the freeze"
  apt-mark showhold | cmp -s - release/holds || fail 'the held packages have changed since the freeze'
  [ ! -e release/needs-undo ] || [ -e "$ROOT/.muster-undo/run" ] ||
    fail 'the old files could not be kept, so the upgrade has not begun'
  assert_upgrade_fits 0
  # A freeze that muster 0.6.0 has stored lacks this file, and has added at most one package.
  [ -e release/additions ] || awk '$1 == "systemd-cryptsetup" { print $1 }' plan >release/additions
  with_full_upgrade assert_only_frozen
  list_removals >release/removals-now
  if grep -Fxv -f release/removals release/removals-now; then
    fail 'apt would remove more packages than at the freeze'
  fi
  write_result upgrading "$(cat release/codenames)"
  touch release/begun
  write_sources release/new
  mkdir -p "$ROOT/etc/systemd/network"
  keep_interface_names
  if grep -q '^bookworm ' upgrading; then
    keep_settings_of_bookworm
  fi
  with_full_upgrade apt_get --no-download
}
