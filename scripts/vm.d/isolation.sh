# The trial of network isolation, which needs Debian's own kernel and its log. Only the part with the tunnel needs m2.
# shellcheck shell=bash

PROBE=/usr/local/bin/probe
WATCHED=/var/lib/private/shut-state

# is_same WHAT SEEN WANTED
is_same() {
  say "isolation: $1: $2"
  [[ $2 == "$3" ]] || die "that should be: $3"
}

has_tables() { [[ $(on 1 -n "nft list tables | grep -c 'inet muster'") == "$1" ]]; }

# The project shut is isolated and watches a port of the open project free, while its rules are disturbed.
try_isolation() {
  local quota=(--memory 512M --cpus 8 --units 8 --machines muster-role=server) project pid
  local -a foreign=({tcp,udp}/{127.0.0.1,::1,"$(address_of 1)"}/8000) own=({tcp,udp}/{127.0.0.1,::1}/8100)
  on 1 -n "systemctl stop echo 2>/dev/null; rm -rf $WATCHED"
  on 1 "cat >$PROBE; chmod +x $PROBE; systemd-run -q --collect -u echo $PROBE serve 8000 8001 8100" \
    <"$REPO/packages/dev/e2e/src/confinement/isolation-probe.sh"
  say "isolation: $(on 1 -n 'uname -r; nft --version' | xargs)"
  rm -rf "$DIR"/package/{shut,free}
  ctl limits set free "${quota[@]}" --ports 8000-8009 --connect any >/dev/null
  ctl limits set shut "${quota[@]}" --ports 8100-8109 --connect 8001 >/dev/null
  # A run has the quota of its unit, and under emulation a small one makes its start very slow.
  # The four services together reserve the one CPU.
  for project in free shut; do confined_service "$project-idle" 'exec sleep infinity' CPUQuota=35%; done
  confined_service shut-web "exec $PROBE watch tcp/::1/8000 tcp/::1/8100" StateDirectory=shut-state \
    '[X-Fleet]' "Check=exec $PROBE check tcp/127.0.0.1/8000" CheckIntervalSec=30s CheckTimeoutSec=2min CheckStartSec=10min
  confined_service shut-udp "exec $PROBE socket 8000 8100" StateDirectory=shut-state \
    '[X-Fleet]' ShareData=/var/lib/shut-state
  printf '[Socket]\nListenDatagram=127.0.0.1:8101\n' | put "$DIR/package/shut/shut-udp.socket"
  for project in free shut; do apply_project "$project"; done
  is_same 'a run to foreign ports' "$(verdicts shut-idle "${foreign[@]}" tcp/127.0.0.1/22)" refused
  is_same 'a run to own and granted ports' "$(verdicts shut-idle "${own[@]}" tcp/::1/8001)" open
  is_same 'a run of the open project' "$(verdicts free-idle "${own[@]}" tcp/127.0.0.1/22)" open
  if has_worker; then try_isolation_in_tunnel; fi
  on 1 -n "$PROBE try udp/127.0.0.1/8101 >/dev/null"
  wait_for 300 'the service of the socket' on 1 -n "test -s $WATCHED/socket"
  is_same 'a socket to a foreign and an own port' "$(on 1 -n "xargs <$WATCHED/socket")" 'udp4 refused open'
  pid=$(property shut-web MainPID)
  ((pid > 0)) || die 'the service that watches the foreign port has ended'
  disturb_rules
  is_same 'the process of the service' "$(property shut-web MainPID)" "$pid"
  is_same 'all attempts of the service and its check' "$(on 1 -n "sort -u $WATCHED/watch $WATCHED/check")" refused
  on 1 -n "journalctl -k -n 1 -o cat --grep 'muster refused shut: .* DPT=8000 '" || die 'the kernel has logged no refusal'
  on 1 -n "nft list counter inet muster refused-shut | grep 'packets [1-9]'" || die 'no refusal was counted'
  for project in shut free; do
    ctl destroy --project "$project" --yes >/dev/null
    wait_for 300 "the removal of $project" ctl limits remove "$project"
  done
  wait_for 300 'the tables to be removed' has_tables 0
  on 1 -n systemctl stop echo
}

# The kernel's WireGuard, unlike the lab's wireguard-go, sends encrypted packets in the unit's name.
try_isolation_in_tunnel() {
  local worker
  worker=$(address_of 2)
  on 2 "cat >$PROBE; chmod +x $PROBE; systemd-run -q --collect -u echo $PROBE serve 8000 8100" \
    <"$REPO/packages/dev/e2e/src/confinement/isolation-probe.sh"
  ctl cluster set encryption=on
  is_same 'the interface of the kernel' "$(on 1 -n ip -brief link show type wireguard | cut -d ' ' -f 1)" muster0
  is_same 'a run through the tunnel to an own port' "$(verdicts shut-idle "tcp/$worker/8100")" open
  is_same 'a run through the tunnel to foreign ports' "$(verdicts shut-idle {tcp,udp}/"$worker"/8000)" refused
  ctl cluster set encryption=off
  on 2 -n systemctl stop echo
}

# verdicts UNIT TARGET…: prints the distinct results of a run in the unit.
verdicts() { ctl run "$1" -- "$PROBE" try "${@:2}" </dev/null | xargs -n 1 | sort -u | xargs; }

has_other_owner() {
  local seen
  seen=$(on 1 -n systemctl show -p ActiveState -p InvocationID muster-isolation)
  [[ $seen == *ActiveState=active* && $seen != *"$1"* ]]
}

# disturb COMMAND…: runs the command, and waits until a new process owns the table.
disturb() {
  local owner
  owner=$(property muster-isolation InvocationID)
  "$@" >/dev/null
  wait_for 300 "a new owner of the table after: $*" has_other_owner "$owner"
}

disturb_rules() {
  disturb on 1 -n nft flush ruleset
  disturb on 1 -n systemctl kill --kill-whom=main -s KILL muster-isolation
  disturb ctl limits set shut --connect none
  wait_for 300 'both tables' has_tables 2
  is_same 'a run to the port that is no longer granted' "$(verdicts shut-idle tcp/::1/8001)" refused
}
