# shellcheck shell=sh
# Mails the text on standard input. mail-alert.service lists the variables. The exit status is that
# of curl, and muster sends the alert again unless it is 0.
set -euf
export LC_ALL=C

: "${SMTP_URL:?}" "${MAIL_FROM:?}" "${MAIL_TO:?}"

# Prints the addresses of a list, without the names in `Name <address>` and `"Name" <address>`.
addresses() {
  printf %s "$1" | sed -E 's/"([^"\\]|\\.)*" *</</g; s/[^<>,]*<([^>]*)>/,\1,/g' | tr , ' '
}

sender=$(addresses "$MAIL_FROM" | tr -d ' ')
recipients=$(addresses "$MAIL_TO")
text=$(cat)

# Prints a line of curl's configuration file.
option() {
  printf '%s = "%s"\n' "$1" "$(printf %s "$2" | sed 's/[\\"]/\\&/g' | tr -d '\r\n')"
}

configuration() {
  option url "$SMTP_URL"
  option mail-from "$sender"
  for recipient in $recipients; do option mail-rcpt "$recipient"; done
  if [ -n "${SMTP_USER:-}" ]; then
    option user "$SMTP_USER:${SMTP_PASSWORD:-}"
    # The password is never sent without TLS.
    echo ssl-reqd
  fi
}

# The subject is the first line, in printable ASCII so that it cannot begin another header.
# A mail program would decode what follows "=?".
subject() {
  printf %s "$text" | head -n 1 | tr -d '\n' | tr -c ' -~' '?' | sed 's/=?/= ?/g' | cut -c 1-200
}

message() {
  printf '%s\n' \
    "From: $MAIL_FROM" \
    "To: $MAIL_TO" \
    "Subject: [muster] $(subject)" \
    "Date: $(date -R)" \
    "Message-ID: <$(date +%s.%N)@${sender##*@}>" \
    'Auto-Submitted: auto-generated' \
    'MIME-Version: 1.0' \
    'Content-Type: text/plain; charset=utf-8' \
    'Content-Transfer-Encoding: base64' \
    ''
  printf '%s\n' "$text" | sed 's/$/\r/' | base64
}

# curl reads the password from a file descriptor, because all users can see a command line.
# muster stops the service after 60 s.
message | curl --disable --silent --show-error --proto =smtp,smtps --max-time 50 \
  --config /dev/fd/3 --crlf --upload-file - 3<<END
$(configuration)
END
