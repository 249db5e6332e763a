# shellcheck shell=bash
# Runs a build inside its sandbox, and hands the output to musterd. It is the only program that
# opens what the build has written, and it has no more rights than the build.
#
# Arguments: the cache directory, the folder of the sources, and the memory limit in bytes.
#
# Each request on standard input is a line `STEP BYTES`, followed by that many bytes of words that
# end with NUL. Each reply is a line that begins with a code. After `data BYTES` comes a gzip stream.
# The output of the build's command goes to standard error.
#
#   prepare               replies `done`, or `no-memory AVAILABLE` if the limit is more than that
#   values NAME...        sends the values of these variables, each with a NUL, and without gzip
#   build COMMAND ARG...  replies `done`, or why not
#   list OUTPUT           sends the entries of an output, an empty word, and its files' checksums
#   disk-size             replies `done BYTES`
#   make-room BYTES       removes the cache if less is free, and replies `done`
#   send OUTPUT FILE...   sends the contents of these files
#   clean                 removes everything, and replies `done`
set -euo pipefail

export PATH=/usr/local/bin:/usr/bin:/bin
top=$(realpath -- "$1")
readonly top sources=$2 memory_limit=$3
readonly work=$top/work
# The build is stopped before it fills the disk, which etcd and the services need.
readonly disk_reserve=$((512 * 1024 * 1024))

# Builds of one project share the directory, so they take turns.
lock() {
  exec 9<"$top"
  flock --nonblock 9 && return
  echo 'Waiting for another build of this project.' >&2
  flock 9
}

# Some tools, such as Go, make their folders read-only.
remove() {
  rm -rf -- "$@" 2>/dev/null && return
  find "$@" -type d ! -perm -u=rwx -exec chmod u+rwx {} \; 2>/dev/null || true
  rm -rf -- "$@"
}

# os-release goes first, so that the next build finishes an interrupted removal.
remove_cache() {
  remove "$top/os-release" "$top/cache" "$top/home" "$top/tmp"
}

clean() {
  remove_cache
  remove "$work" "$top/reply"
}

# The cache may hold programs that were compiled for the libraries of another release.
clean_after_new_release() {
  local release
  release=$(cat /etc/os-release 2>/dev/null || true)
  if [[ -f $top/os-release && $(<"$top/os-release") == "$release" ]]; then return; fi
  clean
  echo "$release" >"$top/os-release"
}

# Argument: the bytes that have to be free, if not the reserve.
has_disk_space() {
  local blocks size
  read -r blocks size < <(stat --file-system --format='%a %S' "$top")
  ((blocks * size >= ${1:-$disk_reserve}))
}

# musterd removes no cache while its lock is held, so the build has to give up its own.
make_room() {
  if ! has_disk_space "$1"; then
    echo 'The disk is short of space, so the cache of this build is removed.' >&2
    remove_cache
  fi
  echo 'done'
}

available_memory() {
  local kibibytes
  kibibytes=$(sed -n 's/^MemAvailable: *\([0-9]*\) kB$/\1/p' /proc/meminfo)
  echo $((kibibytes * 1024))
}

was_out_of_memory() {
  local group
  group=$(sed -n 's/^0:://p' /proc/self/cgroup)
  grep -qs '^oom_kill [1-9]' "/sys/fs/cgroup$group/memory.events"
}

missing_compilers() {
  local program
  for program in gcc g++ make python3; do
    command -v "$program" >/dev/null || printf ' %s' "$program"
  done
}

copy_sources() {
  remove "$work" "$top/tmp"
  mkdir -p "$work" "$top/tmp" "$top/cache" "$top/home"
  cp -R "$sources/." "$work"
  chmod -R u+w "$work"
}

kill_when_disk_is_full() {
  while has_disk_space; do sleep 0.5; done
  kill -KILL -- "-$1"
}

# Returns the status of the command, after ending the processes that it has left behind.
run_command() {
  local group watcher status=0
  env --chdir="$work" BUILD_CACHE="$top/cache" HOME="$top/home" TMPDIR="$top/tmp" \
    setsid sh -ec "$1" sh "${@:2}" </dev/null >&2 9<&- &
  group=$!
  kill_when_disk_is_full "$group" </dev/null &>/dev/null 9<&- &
  watcher=$!
  wait "$group" 2>/dev/null || status=$?
  kill -KILL -- "-$group" 2>/dev/null || true
  # After SIGTERM, a subshell that has only just started would run the EXIT trap, which removes the output.
  { kill -KILL "$watcher" && wait "$watcher"; } 2>/dev/null || true
  return "$status"
}

prepare() {
  local available
  available=$(available_memory)
  if ((available < memory_limit)); then echo "no-memory $available"; else echo 'done'; fi
}

build() {
  local status=0
  has_disk_space || clean
  if has_disk_space; then
    clean_after_new_release
    copy_sources
    run_command "$@" || status=$?
  fi

  if ! has_disk_space; then
    clean
    echo no-disk
  elif ((status == 0)); then
    echo 'done'
  elif was_out_of_memory; then
    echo out-of-memory
  else
    echo "failed $status$(missing_compilers)"
  fi
}

# Replies with what a command prints. A file tells its size beforehand.
reply_with() {
  "$@" | gzip -1 >"$top/reply"
  stat --format='data %s' "$top/reply"
  cat "$top/reply"
}

# Unlike `reply_with`, this writes nothing to the disk.
send_values() {
  echo "data $(printenv --null -- "$@" | wc --bytes)"
  printenv --null -- "$@" || true
}

# Prints the entries of a file or folder. Links are listed, and not followed.
print_listing() {
  local start=.
  if [[ -d $1 ]]; then cd "$1"; else start=$1; fi
  find "$start" -printf '%y %m %s %P\0%l\0'
  printf '\0'
  find "$start" -type f -exec sha256sum --zero -- {} +
}

print_contents() {
  local output=$1
  shift
  if (($# == 0)); then
    return
  elif [[ -d $output ]]; then
    cd "$output"
    printf './%s\0' "$@" | xargs -0 cat
  else
    cat "$output"
  fi
}

list() {
  local output
  if ! output=$(realpath --canonicalize-existing --quiet -- "$work/$1"); then
    echo missing
  elif [[ $output/ != "$work"/* ]]; then
    echo outside
  else
    reply_with print_listing "$output"
  fi
}

lock
trap 'remove "$work" "$top/tmp" "$top/reply" || true' EXIT
while read -r step bytes; do
  # mapfile would read a pipe byte by byte, which is slow for thousands of names. /dev/shm is the
  # sandbox's own, and works with a full disk.
  head --bytes="$bytes" >"/dev/shm/request-$$"
  mapfile -d '' words <"/dev/shm/request-$$"
  rm "/dev/shm/request-$$"
  case $step in
    prepare) prepare ;;
    values) send_values "${words[@]}" ;;
    build) build "${words[@]}" ;;
    list) list "${words[0]}" ;;
    disk-size) echo "done $(($(stat --file-system --format='%b * %S' "$top")))" ;;
    make-room) make_room "${words[0]}" ;;
    send) reply_with print_contents "$work/${words[0]:-.}" "${words[@]:1}" ;;
    clean)
      clean
      echo 'done'
      ;;
    *) exit 2 ;;
  esac
done
