# The trial that compares `top` and the metrics of units with systemd-cgtop. It needs only m1.
# shellcheck shell=bash

scrape() { ctl version >/dev/null && curl -fsS --unix-socket "$DIR/m1.api" http://localhost/metrics; }
# metric NAME UNIT: reads a page of metrics.
metric() { awk -v key="muster_unit_$1{unit=\"$2.service\",project=\"trial\"}" '$1 == key { print $2 }'; }
# top_field FIELD: reads the JSON of one unit.
top_field() { sed -n "s/.*\"$1\": \([0-9.]*\).*/\1/p"; }
# cgtop UNIT OPTION…: prints the last tasks, CPU, memory, input and output.
cgtop() { on 1 -n systemd-cgtop --batch --raw "${@:2}" "$1.service" | grep . | tail -n 1 | cut -d ' ' -f 2-; }
has_kills() { [[ $(scrape | metric oom_kills_total "$1") == "$2" && $(ctl top "$1" -o json | top_field oomKills) == "$2" ]]; }

# between WHAT VALUE LOW HIGH
between() {
  say "$1 is ${2:-missing}; expected $3 to $4"
  if [[ -z $2 ]] || ! awk "BEGIN { exit !($3 <= $2 && $2 <= $4) }"; then die 'these do not agree'; fi
}

# A service loops with a quota of 30%, after it has written and read 8 MB. Another one is killed
# twice at its memory limit. That one has a new name each time, because kills count until the next boot.
try_use() {
  local units=$DIR/package/trial greedy
  greedy=greedy-$(date +%s)
  rm -rf "$units"
  put "$units/busy.service" <<UNIT
[Service]
ExecStartPre=/bin/dd if=/dev/zero of=/var/tmp/busy bs=1M count=8 oflag=direct
ExecStartPre=/bin/dd if=/var/tmp/busy of=/dev/null bs=1M iflag=direct
ExecStart=/bin/sh -c 'dd if=/dev/zero bs=24M count=1 | sleep infinity & while :; do :; done'
PrivateTmp=yes
CPUQuota=30%
# musterd outweighs system.slice, and would slow the loop just while it measures.
Slice=-.slice
CPUWeight=10000
MemoryMax=64M
IOAccounting=yes
[X-Fleet]
MachineID=$(on 1 -n cat /etc/machine-id)
UNIT
  put "$units/$greedy.service" <<UNIT
[Service]
ExecStart=/bin/sh -c 'read go </run/$greedy; exec dd if=/dev/zero of=/dev/null bs=64M'
MemoryMax=16M
Restart=always
[X-Fleet]
MachineOf=busy.service
UNIT
  on 1 -n mkfifo "/run/$greedy"
  ctl apply --project trial --prune --yes "$units" >/dev/null
  count_kills "$greedy"
  compare_use
  ctl top --once --project trial
  on 1 -n "rm /run/$greedy; systemctl restart musterd"
  wait_for 300 'a new musterd to count both kills' has_kills "$greedy" 2
  say 'use: a new musterd counts 2 kills too'
  ctl destroy busy "$greedy" >/dev/null 2>&1
}

count_kills() {
  local kills
  wait_for 120 'a count of 0 kills' has_kills "$1" 0
  for kills in 1 2; do
    on 1 -n "echo >/run/$1"
    wait_for 120 "top and the metrics to count $kills kills" has_kills "$1" "$kills"
  done
  between "the kernel's count of kills" "$(on 1 -n "dmesg | grep -c 'oom-kill:.*task_memcg=.*$1'")" 2 2
}

compare_use() {
  local tasks percent memory first last page shown _
  read -r _ first _ < <(cgtop busy -n 1 --cpu=time)
  # These five seconds also outlast the sample that musterd keeps.
  read -r tasks percent memory _ < <(cgtop busy -n 2 -d 5 --cpu=percentage)
  page=$(scrape)
  read -r _ last _ < <(cgtop busy -n 1 --cpu=time)
  shown=$(ctl top busy -o json)
  between 'CPUs in top' "$(top_field cpus <<<"$shown")" "$percent/100-0.08" "$percent/100+0.08"
  between 'memory in top' "$(top_field memoryBytes <<<"$shown")" "$memory*0.98" "$memory*1.02"
  between 'tasks in top' "$(top_field tasks <<<"$shown")" "$tasks" "$tasks"
  between cpu_seconds_total "$(metric cpu_seconds_total busy <<<"$page")" "$first/1e6" "$last/1e6"
  between memory_bytes "$(metric memory_bytes busy <<<"$page")" "$memory*0.98" "$memory*1.02"
  between tasks "$(metric tasks busy <<<"$page")" "$tasks" "$tasks"
  # systemd-cgtop shows no limit and no totals of I/O.
  local pair value
  for pair in memory_max_bytes:MemoryMax io_read_bytes_total:IOReadBytes io_written_bytes_total:IOWriteBytes; do
    value=$(on 1 -n systemctl show -P "${pair#*:}" busy)
    between "${pair%:*}" "$(metric "${pair%:*}" busy <<<"$page")" "$value*0.98" "$value"
  done
}
