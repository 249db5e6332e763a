# shellcheck shell=bash
# Measures or removes the folder of one cache. Only root can write to the folder's parent, and
# neither du nor rm follows a link below it.
#
# Arguments: an action, the kind of the cache, its path, and its project if it has one.
#
#   measure   prints `in-use` or `unused`, and the size in bytes
#   is-used   prints `in-use` or `unused`
#   empty     removes what takes space, and prints `done` or `in-use`
#   remove    also removes the folder, and the small files that a sync keeps in it
set -euo pipefail
shopt -s nullglob dotglob

readonly action=$1 kind=$2 folder=$3 project=${4:-}
[[ ! -L $folder ]]
cd -P -- "$folder"

# `--one-file-system` would miss a bind mount, and make du skip the files of an overlay.
has_mount() {
  cut -d ' ' -f 5 /proc/self/mountinfo | sed 's,$,/,' | grep -F -- "$PWD/" >/dev/null
}

# A builder has its folder mounted for a moment before it takes the lock.
has_builder() {
  local groups=(/sys/fs/cgroup/{,*.slice/,*.slice/*.slice/}*.slice/muster-run-build_"$project"_*)
  ((${#groups[@]} > 0))
}

# Keeps the lock of a build until this script ends.
is_in_use() {
  if has_mount; then return 0; fi
  case $kind in
    build | image-build)
      exec 9<.
      ! flock --nonblock 9 || has_builder
      ;;
    restic) grep -qsx restic /proc/[0-9]*/comm ;;
    sync) false ;;
  esac
}

# A sync takes its clone by renaming it, so this does the same. `git-work-` is that of a running
# sync, or of one that was killed.
empty_sync() {
  local clone
  for clone in git-clone-*; do mv -T -- "$clone" "git-removed-$$-$clone" || true; done
  rm -rf -- git-removed-*
  find . -maxdepth 1 -name 'git-work-*' -cmin +1440 -exec rm -rf -- {} +
}

empty() {
  if [[ $kind == sync ]]; then
    empty_sync
  else
    # builder.sh does not use a cache without this file, so an interruption leaves no half one.
    rm -rf os-release
    rm -rf -- ./*
  fi
}

remove() {
  # It has started meanwhile, and waits for the lock.
  if has_builder; then return; fi
  if [[ $kind == sync ]]; then rm -f -- sync-*.json failed-*.json; fi
  # systemd has made this link for the dynamic user.
  if [[ -L ${folder/\/private\//\/} ]]; then rm -- "${folder/\/private\//\/}"; fi
  rmdir --ignore-fail-on-non-empty -- "$folder" 2>/dev/null || true
}

state=unused
if is_in_use; then state=in-use; fi
case $action in
  is-used) echo $state ;;
  measure)
    exec 9<&-
    if has_mount; then echo 'it contains a mount point' >&2 && exit 1; fi
    # du fails if a file vanishes meanwhile, but prints the sum all the same.
    echo "$state $(du -sB1 . | cut -f 1)"
    ;;
  empty | remove)
    if [[ $state == in-use ]]; then echo $state && exit; fi
    empty
    if [[ $action == remove ]]; then remove; fi
    echo 'done'
    ;;
  *) exit 2 ;;
esac
