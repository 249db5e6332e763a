#!/bin/bash
# Runs php-fpm and Caddy on a copy of the application, whose writable folders are links into the
# state directory. The files that muster brings are read-only, so they cannot get such links.
set -euo pipefail
server=$(dirname "$0")
app=$CACHE_DIRECTORY/app

if [[ -e $app ]]; then chmod -R u+w "$app"; fi
rm -rf "$app" "$CACHE_DIRECTORY/php.sock"
cp -R --preserve=timestamps /srv/my-app "$app"
chmod -R u+w "$app"

export PRIVATE_PATHS='*/.*'
read -ra folders <<<"$WRITABLE"
for folder in "${folders[@]%/}"; do
  kept=$STATE_DIRECTORY/files/$folder
  mkdir -p "$app/$folder" "$(dirname "$kept")"
  if [[ ! -e $kept ]]; then
    # The folder gets its name only when it is complete.
    rm -rf "$kept.partial"
    cp -a "$app/$folder/." "$kept.partial"
    mv "$kept.partial" "$kept"
  fi
  rm -r "${app:?}/$folder"
  ln -s "$kept" "$app/$folder"
  PRIVATE_PATHS+=" /${folder#public/}/*"
done
# A write to any other folder has to fail, because the next start would lose it.
chmod -R a-w "$app"
mkdir -p "$STATE_DIRECTORY/sessions"

export DOCUMENT_ROOT=$app
if [[ -e $app/public/index.php ]]; then DOCUMENT_ROOT=$app/public; fi
fpm=$(printf '%s\n' /usr/sbin/php-fpm* | sort -V | tail -n 1)
"$fpm" --nodaemonize --force-stderr --fpm-config "$server/php-fpm.conf" &
caddy run --adapter caddyfile --config "$server/Caddyfile" &
# If one of them ends, systemd restarts both.
wait -n
