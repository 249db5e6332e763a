# The trials of `build:` and `images:`, whose limits and weights need the controllers of a real cgroup
# tree. They need only m1.
# shellcheck shell=bash

# write_hog_project COMMAND: writes a web server, whose page comes from a build with this command.
write_hog_project() {
  local top=$DIR/package/hog
  echo 'hello' | put "$top/index.html"
  printf '%s\n' 'project: hog' 'build:' "  command: $1" | put "$top/units/muster.yaml"
  put "$top/units/hog.service" <<'UNIT'
[Service]
ExecStart=/usr/bin/busybox httpd -f -p 8082 -h /srv/hog
[X-Fleet]
MachineMetadata=muster-role=server
Files=..:/srv/hog
UNIT
  write_hog_script "$top"
}

# write_hog_image COMMAND: the same with a container, whose Dockerfile has this command as a RUN step.
write_hog_image() {
  local top=$DIR/package/hog
  printf '%s\n' 'project: hog' 'images: cluster' | put "$top/units/muster.yaml"
  # The machines reach no registry, so the image consists of their BusyBox.
  # shellcheck disable=SC2016
  on 1 -n 'tar -ch /usr/bin/busybox $(ldd /usr/bin/busybox | grep -o "/[^ ]*") 2>/dev/null' | put "$top/busybox.tar"
  put "$top/Dockerfile" <<DOCKERFILE
FROM scratch
ADD busybox.tar /
RUN ["/usr/bin/busybox", "sh", "-c", "busybox mkdir -p /bin /www && busybox --install -s /bin && echo hello >/www/index.html"]
COPY hog.sh /
RUN $1
CMD ["httpd", "-f", "-p", "8082", "-h", "/www"]
DOCKERFILE
  put "$top/units/hog.container" <<'UNIT'
[Container]
Image=build:..
Network=host
RunInit=true
[X-Fleet]
MachineMetadata=muster-role=server
UNIT
  write_hog_script "$top"
}

# Eight loops take the CPU. After half a minute, more and more processes take 24 MB each. The memory
# comes second, because the kernel may kill podman for it, which ends the loops.
write_hog_script() {
  put "$1/hog.sh" <<'SCRIPT'
for i in 1 2 3 4 5 6 7 8; do while :; do :; done & done
sleep 30
echo 'the loops have run'
while :; do dd if=/dev/zero bs=24M count=1 status=none | sleep 60 & sleep 0.5; done &
sleep 60
exit 1
SCRIPT
}

# request_while PID: prints the status and seconds of each request, until that process has ended.
request_while() {
  while kill -0 "$1" 2>/dev/null; do
    net curl --noproxy '*' -s -m 5 -o /dev/null -w '%{http_code} %{time_total}\n' "http://$(address_of 1):8082/" || true
    sleep 0.2
  done
}

# A build takes all the CPU and memory that it can get, beside a service that answers requests.
# withstand_build TRIAL FUNCTION: the function writes the project.
withstand_build() {
  local trial=$1 write=$2
  local pids='systemctl show -P MainPID musterd muster-etcd hog | xargs' before cursor requests
  local units=$DIR/package/hog/units log=$DIR/package/hog.log
  ! has_worker || ctl cordon m2 >/dev/null
  rm -rf "$DIR/package/hog"
  "$write" 'echo built'
  ctl apply --yes "$units" >/dev/null
  before=$(on 1 -n "$pids")
  [[ " $before " != *' 0 '* ]] || die "musterd, etcd or the service has no process: $before"
  cursor=$(on 1 -n "journalctl -n 0 --show-cursor | sed -n 's/^-- cursor: //p'")

  "$write" 'sh hog.sh 2>/dev/null'
  ctl apply --yes "$units" &>"$log" &
  requests=$(request_while $!)
  cat "$log"
  grep -q 'the loops have run' "$log" || die 'the build has not loaded the CPU, so this has shown nothing'
  grep -q 'needs more than' "$log" || die 'the build has not run out of memory, so this has shown nothing'

  say "$trial: $(wc -l <<<"$requests") requests, the slowest in $(sort -nk2 <<<"$requests" | tail -n 1 | cut -d' ' -f2) s"
  between 'the number of failed requests' "$(grep -vc '^200 ' <<<"$requests" || true)" 0 0
  between 'the number of lost leases' \
    "$(on 1 -n "journalctl -u musterd --after-cursor '$cursor' | grep -c 'no longer registered' || true")" 0 0
  [[ $(on 1 -n "$pids") == "$before" ]] || die 'musterd, etcd or the service has lost its process'
  ctl destroy --project hog --yes >/dev/null
  ! has_worker || ctl uncordon m2 >/dev/null
}

try_build() { withstand_build build write_hog_project; }

try_image() {
  on 1 -n command -v podman >/dev/null || die "the machines have no podman: run 'down', and remove $DIR/base.raw"
  withstand_build image write_hog_image
}
