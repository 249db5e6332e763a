# shellcheck shell=bash
# The steps of `musterctl setup` that change no file on a host. Arguments: STEP [ARGUMENT...]
# Needs local-musterd.sh.
# $0 has the value of SSH_CONNECTION, which sudo removes from the environment.
set -e

# change-host.sh explains these files.
readonly lock_file=/run/muster-setup.lock
readonly pending_file=/var/lib/muster/setup-step
readonly upgrade_file=/var/lib/muster/setup-upgrade
readonly work_directory=/usr/lib/muster-setup

# A step of an interrupted run may still be at work.
wait_for_lock() {
  if [[ -e $lock_file ]] && ! flock -n "$lock_file" true; then
    echo 'waiting for another setup'
    flock "$lock_file" true
  fi
}

# Prints NAME= and the output of a command on one line, with tabs in place of its newlines.
field() {
  local name=$1
  shift
  printf '%s=' "$name"
  "$@" 2>/dev/null | tr '\n' '\t' || true
  echo
}

package_state() {
  dpkg-query -W -f '${db:Status-Status}' -- "$1" 2>/dev/null || echo not-installed
}

muster_version() {
  dpkg-query -W -f '${Version}' muster || true
}

compare_muster() {
  local wanted=$1 state installed
  state=$(package_state muster)
  installed=$(muster_version)
  if [[ $state == not-installed || $state == config-files ]]; then
    echo missing
  elif [[ $state != installed ]] || dpkg --compare-versions "$installed" lt "$wanted"; then
    echo older
  elif dpkg --compare-versions "$installed" eq "$wanted"; then
    echo same
  else
    echo newer
  fi
}

has_wireguard() {
  [[ -e /sys/module/wireguard ]] || command -v wireguard-go >/dev/null || modprobe --dry-run wireguard
}

missing_packages() {
  local name
  for name in "$@"; do
    [[ $(package_state "$name") == installed ]] || echo "$name"
  done
  if [[ " $* " == *' wireguard-tools '* ]] && ! has_wireguard; then
    echo wireguard-go
  fi
}

# Without these options, apt-cache would write its cache files.
haproxy_version() {
  if command -v haproxy >/dev/null; then
    haproxy -v | sed -n '1s/.* version //p'
  else
    apt-cache -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= --no-all-versions show haproxy |
      sed -n 's/^Version: //p'
  fi
}

supported_architecture() {
  if command -v apt-get >/dev/null && [[ -d /run/systemd/system ]]; then
    dpkg --print-architecture
  fi
}

# A minimal Debian has no ss. In these files, the state 0A means that a socket listens.
listening_web_ports() {
  local port
  for port in 80 443; do
    if grep -Eq ":$(printf %04X "$port") 0+:0000 0A " /proc/net/tcp /proc/net/tcp6; then
      echo "$port"
    fi
  done
}

stopped_but_enabled_web_servers() {
  local name
  for name in apache2 caddy haproxy lighttpd nginx; do
    if [[ $(systemctl is-enabled "$name") == enabled ]] && ! systemctl -q is-active "$name"; then
      echo "$name"
    fi
  done
}

ufw_rules_if_enabled() {
  if grep -Eiq '^ENABLED="?yes' /etc/ufw/ufw.conf; then
    ufw show added
  fi
}

unattended_upgrades_interval() {
  if [[ -e /usr/bin/unattended-upgrade ]]; then
    apt-config shell days APT::Periodic::Unattended-Upgrade
  fi
}

# Prints the regular expressions for the packages that unattended-upgrades leaves out.
unattended_upgrades_blacklist() {
  apt-config dump --no-empty --format '%v%n' Unattended-Upgrade::Package-Blacklist
}

# Each expression has to match the beginning of a name.
blacklisted_packages() {
  local patterns
  patterns=$(unattended_upgrades_blacklist | paste -s -d '|')
  [[ -n $patterns ]] || return 0
  dpkg-query -W -f '${db:Status-Status} ${Package}\n' | grep -P "^installed (?:$patterns)" | cut -d ' ' -f 2
}

probe() {
  local version=$1
  shift
  field ssh echo "$0"
  field id cat /etc/machine-id
  field hostname uname -n
  field system sed -n 's/^PRETTY_NAME=//p' /etc/os-release
  field release sed -n 's/^VERSION_ID=//p' /etc/os-release
  field architecture supported_architecture
  field addresses hostname -I
  field muster compare_muster "$version"
  field version muster_version
  field missing missing_packages "$@"
  field haproxy haproxy_version
  field musterd systemctl is-active musterd.service
  field proxy systemctl is-active proxy.service
  field webPorts listening_web_ports
  field webServers stopped_but_enabled_web_servers
  field ufw ufw_rules_if_enabled
  field ufwIpv6 grep -Ei '^IPV6="?yes' /etc/default/ufw
  field unattended unattended_upgrades_interval
  field blacklisted blacklisted_packages
  field pending cat "$pending_file"
  field upgrade ls "$upgrade_file"
  field membership cat /var/lib/muster/membership.json
  field ca cat /var/lib/muster/tls/api-ca.pem
}

# The input is only the beginning of a .deb, so dpkg-deb may fail after it has printed enough.
package_fields() {
  (dpkg-deb --ctrl-tarfile - | tar -xO ./control) 2>/dev/null || true
}

# Prints each address that has a route, and the own address from which connections to it come.
# Connecting a UDP socket sends nothing.
source_addresses() {
  perl -MIO::Socket::IP -e '
    for my $address (@ARGV) {
      my $socket = IO::Socket::IP->new(PeerHost => $address, PeerPort => 9, Proto => "udp") or next;
      print $address, " ", $socket->sockhost, "\n";
    }' "$@"
}

# Nothing listens before `init`, so this tells callers the machine ID for some seconds.
announce_id() {
  perl -MIO::Socket::IP -e '
    my ($port, $id) = @ARGV;
    my %options = (LocalPort => $port, Listen => 64, ReuseAddr => 1, V6Only => 0);
    $| = 1;
    $SIG{PIPE} = "IGNORE";
    $SIG{ALRM} = sub { exit };
    alarm 8;
    my $server = IO::Socket::IP->new(%options, LocalHost => "::")
      || IO::Socket::IP->new(%options, LocalHost => "0.0.0.0")
      || die "cannot listen on port $port: $!\n";
    print "listening\n";
    while (my $client = $server->accept) {
      print $client "$id\n";
      close $client;
    }' "$@"
}

# Without an ID to expect, a refused connection counts too, because nothing may listen there yet.
print_if_reachable() {
  local id=$1 target=$2 answer
  # shellcheck disable=SC2016 # The inner bash expands these.
  local connect='exec 3<>"/dev/tcp/$0" && head -c "$1" <&3'
  if answer=$(LC_ALL=C timeout 5 bash -c "$connect" "$target" "${#id}" 2>&1); then
    [[ $answer == "$id" ]] || return 0
  else
    [[ -z $id && $answer == *refused* ]] || return 0
  fi
  echo "$target"
}

# Each target is ADDRESS/PORT.
reach() {
  local id=$1 target
  shift
  for target in "$@"; do
    print_if_reachable "$id" "$target" &
  done
  wait
}

# Sends a file to another host's `receive_file`. Arguments: NAME OWN_ADDRESS ADDRESS PORT
send_file() {
  perl -MIO::Socket::IP -e '
    my ($own, $address, $port) = @ARGV;
    my %options = (LocalHost => $own, PeerHost => $address, PeerPort => $port, Timeout => 5);
    my $socket = IO::Socket::IP->new(%options) or die "cannot connect: $@\n";
    while (read STDIN, my $piece, 65536) {
      alarm 60;
      print $socket $piece or die "cannot send: $!\n";
    }' "${@:2}" <"$work_directory/$1"
}

step=$1
shift
case $step in
  check-root) ;;
  wait-for-lock) wait_for_lock ;;
  probe) probe "$@" ;;
  works-without-agent) works_without_agent ;;
  package-fields) package_fields ;;
  source-addresses) source_addresses "$@" ;;
  announce-id) announce_id "$@" ;;
  reach) reach "$@" ;;
  send-file) send_file "$@" ;;
  backup-contents) print_backup_contents ;;
  list-cluster-backups) list_cluster_backups ;;
  list-snapshots) list_snapshots ;;
  restic) query_storage "$@" ;;
  musterctl) musterctl "$@" -o json ;;
  *)
    echo "unknown step: $step" >&2
    exit 2
    ;;
esac
