# shellcheck shell=sh
# Gets or renews the certificate of *.$DOMAIN, and stores it as the secret route-tls.$DOMAIN.
# wildcard.service sets the variables. LEGO_OPTIONS may have more options, such as --dns.resolvers.
set -eu

set -a
# shellcheck source=/dev/null
. "$CREDENTIALS_DIRECTORY/lego.env"
set +a

# Each CA has its own folder, so that a certificate of a staging CA is not kept after a change.
folder=$CACHE_DIRECTORY/$(printf %s "$ACME_DIRECTORY" | tr -c 'A-Za-z0-9.-' _)
files=certificates/_.$DOMAIN

# shellcheck disable=SC2086 # LEGO_OPTIONS has several words.
set -- --accept-tos --server "$ACME_DIRECTORY" --email "$EMAIL" \
  --dns "$DNS_PROVIDER" --domains "*.$DOMAIN" ${LEGO_OPTIONS:-}

# Debian's lego 4.9 calls its version "dev".
if lego --version | grep -Eq 'version v?[5-9]'; then
  # Version 5 cannot use the files of version 4, and its "run" also renews.
  folder=$folder/v5
  lego run --path "$folder" --renew-days 30 --no-random-sleep "$@"
elif [ -e "$folder/$files.crt" ]; then
  lego --path "$folder" "$@" renew --days 30 --no-random-sleep
else
  lego --path "$folder" "$@" run
fi

# This also runs without a renewal, in case the last run failed here. The same value changes nothing.
cat "$folder/$files.key" "$folder/$files.crt" | musterctl credential set "route-tls.$DOMAIN"
