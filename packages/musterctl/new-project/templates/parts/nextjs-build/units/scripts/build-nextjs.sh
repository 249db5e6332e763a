#!/bin/bash
# Builds a Next.js application with build-node.sh, and completes .next/standalone, which the web
# servers get. "musterctl apply" runs this on a machine, in a copy of the sources.
set -euo pipefail

# This has the effect of output: 'standalone', unless next.config sets another output.
export NEXT_PRIVATE_STANDALONE=true NEXT_TELEMETRY_DISABLED=1

# The compiler's cache makes the next build faster, and is not deployed.
mkdir -p .next
if [[ -d $BUILD_CACHE/next ]]; then mv "$BUILD_CACHE/next" .next/cache; fi
bash /srv/build-node.sh
if [[ -d .next/cache ]]; then mv .next/cache "$BUILD_CACHE/next"; fi

if [[ ! -f .next/standalone/server.js ]]; then
  cat >&2 <<'TEXT'
The build has not written .next/standalone/server.js.
- The script "build" of package.json has to run "next build" for the application in this folder.
- If next.config has output: 'export', deploy its files with "musterctl new static".
- If it has distDir or outputFileTracingRoot, or the application is in a workspace, use "musterctl new node".
TEXT
  exit 1
fi

mkdir -p .next/standalone/.next/{static,cache}
cp -a .next/static/. .next/standalone/.next/static
if [[ -d public ]]; then cp -a public/. .next/standalone/public; fi
