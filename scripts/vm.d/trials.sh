# The trials. Each one prints what it has seen, ends with 1 if muster fails it, and otherwise leaves
# the cluster as it has found it.
# shellcheck shell=bash

try_all() {
  local trial
  (($#)) || misuse 'try needs a trial: build, clock, image, isolation, limits, memory, pause or use'
  for trial; do
    [[ $trial =~ ^(build|clock|image|isolation|limits|memory|pause|use)$ ]] || misuse "there is no trial '$trial'; there are build, clock, image, isolation, limits, memory, pause and use"
    [[ $trial =~ ^(build|image|isolation|limits|memory|use)$ ]] || has_worker || misuse "$trial needs two machines; run 'up' without VM_COUNT"
  done
  has_worker || MACHINES=(1)
  for trial; do
    wait_for 300 'all machines to be present' are_present
    "try_$trial"
    say "$trial: passed"
  done
}

are_present() { [[ $(ctl list-machines --state present -o name | wc -l) == "${#MACHINES[@]}" ]]; }
has_cause() { ctl status -o json | grep -q "\"code\": *\"$1\""; }
has_no_cause() { ctl status >/dev/null && ! has_cause "$1"; }
# set_clock N SECONDS: puts the clock of mN so far ahead of this system's.
set_clock() { on "$1" -n "date -s @$(($(date +%s) + $2)) >/dev/null"; }
validity_of() { on "$1" -n cat /var/lib/muster/tls/api-cert.pem | openssl x509 -noout -dates | xargs; }
has_other_validity() {
  local now
  now=$(validity_of "$1") && [[ $now != "$2" ]]
}

# The server starts with a clock that is 200 days or more ahead, and renews its certificates. Then
# its clock is put right. After that, the clock of the worker goes wrong.
try_clock() {
  local before
  before=$(validity_of 1)
  set_clock 1 $(($(date -d "${before#*notAfter=}" +%s) - $(date +%s) - 165 * 86400))
  on 1 -n systemctl restart musterd
  wait_for 180 'the server to renew its certificate' has_other_validity 1 "$before"
  say "clock: m1 had $before, and now has $(validity_of 1)"
  set_clock 1 0
  on 1 -n systemctl restart musterd
  wait_for 300 'the cluster to work with the right clock' are_present
  wait_for 120 'the server to take a change' ctl metadata set m1 trial=clock
  say "clock: with the right time, m1 works again"
  set_clock 2 3600
  wait_for 180 'status to name the clock of m2' has_cause clock-skew
  ctl status | grep -i clock
  set_clock 2 0
  wait_for 180 'status to forget the clock of m2' has_no_cause clock-skew
}

# A service without limits forks until the memory is full, beside busy loops. musterd and etcd have
# to keep their processes, and each machine its lease.
try_memory() {
  local n before cursor killed lost
  local pids='systemctl show -P MainPID musterd muster-etcd | xargs'
  for n in "${MACHINES[@]}"; do
    before=$(on "$n" -n "$pids")
    cursor=$(on "$n" -n "dmesg -C; journalctl -n 0 --show-cursor | sed -n 's/^-- cursor: //p'")
    on "$n" sh <<'HOG' || true
systemd-run -q --wait --collect -u hog -p RuntimeMaxSec=60 -p OOMPolicy=continue sh -c '
  for i in 1 2 3 4 5 6 7 8; do while :; do :; done & done
  for i in $(seq 60); do dd if=/dev/zero bs=24M count=1 status=none | sleep 60 & done; wait'
HOG
    killed=$(on "$n" -n "dmesg | sed -n 's/.*Killed process [0-9]* (\([^)]*\)).*/\1/p' | sort | uniq -c | xargs")
    lost=$(on "$n" -n "journalctl -u musterd --after-cursor '$cursor' | grep -c 'no longer registered' || true")
    say "memory: on m$n the kernel has killed ${killed:-nothing}; leases lost: $lost"
    [[ -n $killed ]] || die "the memory of m$n was never full, so this has shown nothing"
    [[ $(on "$n" -n "$pids") == "$before" ]] || die "musterd or etcd has ended on m$n"
    ((lost == 0)) || die "m$n has lost its lease"
  done
}

listens() { net timeout 2 bash -c "exec 3<>/dev/tcp/$(address_of "$1")/8081" 2>/dev/null; }
refuses() { [[ $(net timeout 2 bash -c "exec 3<>/dev/tcp/$(address_of "$1")/8081" 2>&1) == *refused* ]]; }
now_ms() { date +%s%3N; }

# qemu stops the worker, and with it the worker's clocks, until its unit with OnPartition=stop runs on
# the server. The old copy would take 15 s to stop in order.
try_pause() {
  local ttl_ms
  ttl_ms=$(($(on 2 -n 'grep -o "[0-9]\+" /etc/muster/musterd.yaml') * 1000))
  cat >"$DIR/package/single.service" <<'UNIT'
[Service]
ExecStart=/usr/bin/busybox httpd -f -p 8081 -h /usr/share
ExecStop=/bin/sleep 15
Restart=always
[X-Fleet]
OnPartition=stop
UNIT
  # The limits lie between the bound of guarantees.md and what the next safeguard would take.
  pause_worker answers $((ttl_ms / 2))
  pause_worker 'is unreachable' "$ttl_ms"
}

# pause_worker answers|'is unreachable' LIMIT_MS: the first argument says how etcd is afterwards.
pause_worker() {
  local etcd=$1 limit_ms=$2 resumed took
  ctl cordon m1 >/dev/null
  ctl start --timeout 120 "$DIR/package/single.service" >/dev/null
  ctl uncordon m1 >/dev/null
  wait_for 60 'the unit to listen on m2' listens 2
  monitor 2 stop
  wait_for 180 'the unit to listen on m1' listens 1
  [[ $etcd == answers ]] || on 1 -n ip route add blackhole "$(address_of 2)"
  monitor 2 cont
  resumed=$(now_ms)
  until refuses 2 || (($(now_ms) - resumed > 90000)); do sleep 0.1; done
  took=$(($(now_ms) - resumed))
  [[ $etcd == answers ]] || on 1 -n ip route delete blackhole "$(address_of 2)"
  say "pause: etcd $etcd, and two copies have run for $took ms"
  ((took <= limit_ms)) || die "that is more than $limit_ms ms"
  wait_for 120 'm2 to come back' are_present
  refuses 2 || die 'the old copy has started again'
  ctl destroy single.service >/dev/null 2>&1
  wait_for 120 'the unit to end on m1' refuses 1
}
