# Takes a single server from Debian 12 to 13, with muster's package, Debian's GRUB and real kernels.
# shellcheck shell=bash

# The machine has no route out, so its image gets an archive with just the packages of its upgrade.
add_archive() {
  local root=$1 archive=$1/srv/debian suite package
  inside "$root" apt-get -qq install --no-install-recommends curl ca-certificates
  sed -i s/bookworm/trixie/ "$root/etc/apt/sources.list"
  inside "$root" apt-get -qq -o Acquire::Check-Valid-Until=false -o Acquire::Languages=none update
  inside "$root" apt-get clean
  inside "$root" apt-get -qq --download-only dist-upgrade tzdata-legacy linux-sysctl-defaults
  put "$archive/dists/bookworm/main/binary-amd64/Packages" </dev/null
  for package in "$root"/var/cache/apt/archives/*.deb; do
    dpkg-deb --field "$package"
    printf 'Filename: %s\nSize: %s\nSHA256: %s\n\n' "${package##*/}" "$(stat -c %s "$package")" "$(sha256_of "$package")"
    mv "$package" "$archive"
  done | put "$archive/dists/trixie/main/binary-amd64/Packages"
  for suite in bookworm trixie; do
    package=$archive/dists/$suite/main/binary-amd64/Packages
    printf 'Origin: Debian\nCodename: %s\nComponents: main\nDate: %s\nSHA256:\n %s %s main/binary-amd64/Packages\n' \
      "$suite" "$(date -Ru)" "$(sha256_of "$package")" "$(stat -c %s "$package")" >"$archive/dists/$suite/Release"
  done
  echo 'deb [trusted=yes] file:/srv/debian bookworm main' >"$root/etc/apt/sources.list.d/debian.list"
  echo 'vm.swappiness=42' >>"$root/etc/sysctl.conf"
}

sha256_of() { sha256sum <"$1" | cut -c -64; }
updates_show() { ctl updates | tee "$DIR/m1.updates" | grep -Eq "$1"; }

# slowly COMMAND…: leaves the emulated CPU to the upgrade between two attempts.
slowly() { "$@" || { sleep 15 && false; }; }

request_upgrade() {
  ctl updates set install=all rollback=on soak=1m release=trixie
}

try_power_cut() {
  local old
  old=$(guest describe_release && guest describe_system)
  request_upgrade
  wait_for 3600 'dpkg to unpack the new libc and systemd' \
    slowly on 1 "grep -q ' status unpacked systemd:amd64 25[3-9]' /var/log/dpkg.log"
  say "upgrade: cutting the power with $(on 1 -n "grep -c '^Status: .* unpacked' /var/lib/dpkg/status") packages unpacked ($SECONDS s)"
  cut_power
  wait_for 1800 'the leader to give the upgrade up' slowly updates_show 'installation was interrupted'
  diff <(echo "$old") <(guest describe_release && guest describe_system)
  say "upgrade: a power cut has ended in Debian 12 ($SECONDS s)"
}

try_good_upgrade() {
  local settings
  settings=$(guest describe_settings)
  wait_for 600 'the command to be accepted' slowly request_upgrade
  wait_for 7200 'the new kernel' slowly on 1 'uname -r | grep -q deb13'
  wait_for 1800 'the soak to end' slowly on 1 'test ! -e /.muster-undo'
  expect_text "$(guest describe_release | xargs)" 'trixie deb [trusted=yes] file:/srv/debian trixie main'
  diff <(echo "$settings") <(guest describe_settings)
  ctl status
  say "upgrade: Debian 13 runs with the kernel $(on 1 -n uname -r) ($SECONDS s)"
}

try_upgrade() {
  local package=${1:-}
  [[ -z $package || -f $package ]] || misuse "there is no file $package"
  prepare_qemu
  make_image bookworm "$DIR/bookworm.raw" add_archive
  [[ -n $package ]] || package=$("$REPO/scripts/lab" package | tail -n 1)
  begin_apart upgrade bookworm.raw
  # shellcheck disable=SC2034 # machines.sh uses it.
  MACHINES=(1)
  VM_MEMORY=${VM_MEMORY:-1024} VM_TTL=${VM_TTL:-60s}
  boot 1
  wait_for_ssh
  guest install_grub bios &>>"$DIR/m1.log"
  on 1 -n sync
  cut_power
  install_cluster "$package"
  # Under emulation, musterd's reports would otherwise take most of the CPU from dpkg.
  on 1 -n 'systemctl set-property system.slice CPUWeight=8000; sync'
  say "upgrade: Debian 12 runs with the kernel $(on 1 -n uname -r) ($SECONDS s)"
  try_power_cut
  try_good_upgrade
  trap - EXIT
  machines_down
  say 'upgrade: passed'
}
