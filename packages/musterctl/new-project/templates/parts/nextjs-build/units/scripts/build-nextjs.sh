#!/bin/bash
# Builds a Next.js application with build-node.sh, and completes .next/standalone, which the web
# servers get. "musterctl apply" runs this on a machine, in a copy of the sources.
# It takes the options of build-node.sh. With --member FOLDER, the application is in that folder.
set -euo pipefail

member=.
previous=
for argument in "$@"; do
  if [[ $previous == --member ]]; then member=$argument; fi
  previous=$argument
done

# This has the effect of output: 'standalone', unless next.config sets another output.
export NEXT_PRIVATE_STANDALONE=true NEXT_TELEMETRY_DISABLED=1

# The compiler's cache makes the next build faster, and is not deployed.
mkdir -p "$member/.next"
if [[ -d $BUILD_CACHE/next ]]; then mv "$BUILD_CACHE/next" "$member/.next/cache"; fi
bash /srv/build-node.sh "$@"
cd "$member"
if [[ -d .next/cache ]]; then mv .next/cache "$BUILD_CACHE/next"; fi

# The output mirrors the workspace, unless outputFileTracingRoot is the member's own folder.
application=.next/standalone/$member
if [[ ! -f $application/server.js && -f .next/standalone/server.js ]]; then
  mv .next/standalone .next/standalone-member
  mkdir -p "$(dirname "$application")"
  mv .next/standalone-member "$application"
fi

if [[ ! -f $application/server.js ]]; then
  echo "The build has not written ${application%/.}/server.js." >&2
  cat >&2 <<'TEXT'
- The script "build" of package.json has to run "next build" for the application in this folder.
- If next.config has output: 'export', deploy its files with "musterctl new static --build".
- If it has distDir or outputFileTracingRoot, remove that setting.
- If another program, such as Turborepo, runs "next build", add output: 'standalone' to next.config.
TEXT
  exit 1
fi

mkdir -p "$application/.next/static"
cp -a .next/static/. "$application/.next/static"
if [[ -d public ]]; then cp -a public/. "$application/public"; fi

# A page that is rendered again needs the files that it has read here, and Next.js misses some.
find . \( -name node_modules -o -path './.*' -o -path ./public \) -prune -o -type f -print0 |
  tar --create --null --files-from=- | tar --extract --skip-old-files --directory="$application"
