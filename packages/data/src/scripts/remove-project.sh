# shellcheck shell=bash
# Deletes the directories, disk images and timer stamps of a project with limits. Needs directories.sh.
# Argument: the project.

readonly PROJECT=${1:?}
shopt -s nullglob

# Removes a link itself, and never what it leads to.
remove_path() {
  local path=$1
  if [[ ! -L $path ]] && has_image "$path"; then
    remove_mount_point "$path"
  fi
  rm -rf --one-file-system "$path"
}

exec 9>"/run/muster-remove-project.lock"
flock 9

# A command of "musterctl run" or a build can outlive its unit, and would write its files again.
# The brackets make a pattern, which unlike a name may match nothing.
systemctl stop "${PROJECT}[.]service" {,muster-run-}"$PROJECT-*" "muster-run-build_${PROJECT}_*"

for parent in /var/{lib,cache,log}{/private,}; do
  for path in "$parent"/{,.muster-{disk,draft,incomplete,move,restore}-}"$PROJECT"{,-*,.moved-*,.replaced-*}; do
    remove_path "$path"
  done
done
for path in /var/cache{/private,}/muster-build/"$PROJECT"{,_*}; do
  remove_path "$path"
done
rm -f /var/lib/systemd/timers/stamp-"$PROJECT"{.timer,-*.timer}
sync -f /var/lib
