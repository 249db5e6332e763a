# shellcheck shell=bash
# Runs in a builder's sandbox, and prints the content of the URL that is its argument. It neither
# takes the builder's lock nor uses its cache. musterd verifies what it prints.
set -euo pipefail

# A minimal system has no curl, but musterd's Node.js is in one of these folders.
export PATH=/usr/lib/muster:/usr/local/bin:/usr/bin:/bin

readonly fetch_script='
  fetch(process.argv[1], { redirect: "error", headers: { "accept-encoding": "identity" } })
    .then((response) => {
      if (!response.ok) throw new Error("the registry answers with status " + response.status);
      return require("node:stream/promises").pipeline(response.body, process.stdout);
    })
    .catch((error) => {
      console.error((error.cause ?? error).message);
      process.exitCode = 1;
    });
'

# curl comes first, because it knows the proxies and CAs of the system.
if command -v curl >/dev/null; then
  exec curl --disable --proto =https --globoff --fail --silent --show-error --no-buffer --url "$1"
fi
exec node --no-warnings --eval "$fetch_script" -- "$1"
