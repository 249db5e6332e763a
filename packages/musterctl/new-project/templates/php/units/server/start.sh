#!/bin/bash
# Runs php-fpm and Caddy on a copy of the application, whose writable folders are links into the
# state directory. The files that muster brings are read-only, so they cannot get such links.
set -euo pipefail
server=$(dirname "$0")
app=$(realpath "$CACHE_DIRECTORY")/app

if [[ -e $app ]]; then chmod -R u+w "$app"; fi
rm -rf "$app" "$CACHE_DIRECTORY/php.sock"
cp -R --preserve=timestamps /srv/my-app "$app"
chmod -R u+w "$app"

export DOCUMENT_ROOT=$app PRIVATE_PATHS='/composer.*'
if [[ -e $app/public/index.php ]]; then
  DOCUMENT_ROOT=$app/public
else
  PRIVATE_PATHS+=' /vendor/*'
fi

mkdir -p "$STATE_DIRECTORY"/{sessions,copied}
for folder in $(tr ' ' '\n' <<<"$WRITABLE" | LC_ALL=C sort); do
  path=$app/${folder%/}
  kept=$STATE_DIRECTORY/files/${folder%/}
  if [[ ! $folder =~ ^[[:alnum:]_][[:alnum:]_./-]*$ || $(realpath -m "$path") != "$path" ]]; then
    echo "WRITABLE has $folder: write a plain path such as var/data, outside the other folders" >&2
    exit 1
  fi
  mkdir -p "$path" "$kept"
  mark=$STATE_DIRECTORY/copied/$(tr / : <<<"${folder%/}")
  if [[ ! -e $mark ]]; then
    # Only complete files are linked into the folder, and none replaces a file that is there.
    rm -rf "$STATE_DIRECTORY/partial"
    cp -a "$path" "$STATE_DIRECTORY/partial"
    cp -aln "$STATE_DIRECTORY/partial/." "$kept"
    rm -r "$STATE_DIRECTORY/partial"
    touch "$mark"
  fi
  rm -r "$path"
  ln -s "$kept" "$path"
  if [[ $path/ == "$DOCUMENT_ROOT"/* ]]; then PRIVATE_PATHS+=" ${path#"$DOCUMENT_ROOT"}/*"; fi
done
# A write to any other folder has to fail, because the next start would lose it.
chmod -R a-w "$app"

fpm=$(printf '%s\n' /usr/sbin/php-fpm* | sort -V | tail -n 1)
"$fpm" --nodaemonize --force-stderr --fpm-config "$server/php-fpm.conf" &
caddy run --adapter caddyfile --config "$server/Caddyfile" &
# If one of them ends, systemd restarts both.
wait -n
