# The trial of projects with limits, which needs the controllers of a real cgroup tree. It needs only m1.
# shellcheck shell=bash

property() { on 1 -n systemctl show -P "$2" "$1"; }
# count_in UNIT FILE KEY: prints a counter of the unit's cgroup.
count_in() { on 1 -n "sed -n 's/^$3 //p' \"/sys/fs/cgroup\$(systemctl show -P ControlGroup $1)/$2\""; }
has_counted() { (($(count_in "$@") >= 3)); }

# confined_service NAME SCRIPT [OPTION…]: writes a service of the project with which its name begins.
confined_service() {
  printf '%s\n' '[Service]' "ExecStart=/bin/sh -c '$2'" MemoryMax=64M CPUQuota=15% "${@:3}" |
    put "$DIR/package/${1%%-*}/$1.service"
}

apply_project() { ctl apply --project "$1" --prune --yes "$DIR/package/$1" >/dev/null; }

# The project calm has one busy loop. The project wild has three, and then a fork loop and a memory hog.
try_limits() {
  local project unit
  for project in calm wild; do
    rm -rf "${DIR:?}/package/$project"
    ctl limits set "$project" --memory 512M --cpus 8 --units 8 --connect any --machines muster-role=server >/dev/null
  done
  confined_service calm-loop 'while :; do :; done' CPUQuota=45%
  for unit in wild-loop{1,2,3}; do confined_service "$unit" 'while :; do :; done'; done
  apply_project calm
  apply_project wild
  compare_shares
  withstand_hogs
  for project in calm wild; do ctl destroy --project "$project" --yes >/dev/null; done
}

# A loop of the host takes half of the CPU, so that the weights decide and not the quotas.
compare_shares() {
  local usage='systemctl show -P CPUUsageNSec confined-calm.slice confined-wild.slice' ratio
  on 1 -n "systemd-run -q --collect -u host-loop sh -c 'while :; do :; done'"
  ratio=$(on 1 -n "$usage; sleep 30; $usage" | xargs | awk '{ print ($4 - $2) / ($3 - $1) }')
  on 1 -n systemctl stop host-loop
  between 'the CPU time of three loops in one project, over that of one in another,' "$ratio" 0.9 1.1
}

withstand_hogs() {
  local pids='systemctl show -P MainPID musterd muster-etcd calm-loop | xargs' before cursor
  before=$(on 1 -n "$pids")
  cursor=$(on 1 -n "journalctl -n 0 --show-cursor | sed -n 's/^-- cursor: //p'")
  ctl destroy --project wild --yes >/dev/null
  rm "$DIR"/package/wild/*
  confined_service wild-forks 'exec perl -e "fork while 1"' OOMPolicy=continue MemoryMax=192M CPUQuota=35%
  confined_service wild-memory 'while :; do dd if=/dev/zero of=/dev/null bs=128M; done' OOMPolicy=continue
  apply_project wild
  wait_for 600 'the kernel to refuse forks' has_counted wild-forks pids.events max
  wait_for 600 'the kernel to kill the memory hog' has_counted wild-memory memory.events oom_kill
  between 'the number of tasks of the fork loop' "$(property wild-forks TasksCurrent)" 1 512
  [[ $(on 1 -n "$pids") == "$before" ]] || die 'musterd, etcd or the other project has lost its process'
  between 'the number of lost leases' \
    "$(on 1 -n "journalctl -u musterd --after-cursor '$cursor' | grep -c 'no longer registered' || true")" 0 0
}
