# shellcheck shell=bash
# Runs restic for musterd. Needs sftp.sh, and timeout(1) as its parent, which leads the process group.
# Arguments: a mode, which restic.ts describes, and the arguments of restic.
set -euo pipefail

# With --rsyncable, restic stores the unchanged parts of an archive only once. The input is gzip of
# level 0: it is not compressed, but its end shows that it is whole. restic would take a truncated
# input for a whole one, so it is killed before it sees the end of such an input.
compress() {
  trap : TERM
  gzip -d | gzip -1 --rsyncable || kill -KILL -- "-$PPID"
}

# tar ends after the first file, which breaks the pipe.
print_manifest() {
  set +o pipefail
  restic "$@" | tar -xzO --occurrence=1 manifest.json
}

if ! command -v restic >/dev/null; then
  echo "restic is not installed on $HOSTNAME: install it on all servers" >&2
  exit 1
fi
# restic must not inherit musterd's protection from the OOM killer.
echo 500 2>/dev/null >/proc/self/oom_score_adj || true
use_sftp_key "$RESTIC_CACHE_DIR"

case $1 in
  plain) exec restic "${@:2}" ;;
  archive) compress | restic "${@:2}" ;;
  manifest) print_manifest "${@:2}" ;;
  *) exit 2 ;;
esac
