# shellcheck shell=bash
# Verifies and repairs the repository of $UNIT. Needs backup-record.sh, restic.sh and watchdog.sh.

readonly WEEK_SECONDS=604800
readonly PARTS=4

# Takes options of "restic check". Returns 1 for damage, and fails if the storage does not answer.
# It begins with an empty cache, and so downloads the listings of all snapshots.
check_repository() {
  local cache=$RESTIC_CACHE_DIR/check-$UNIT reason
  # A check that is killed leaves its temporary cache behind.
  rm -rf "$cache"
  make_root_only_directory "$cache"
  # The lock of a machine that dies during this long step would block the backups of the next one.
  if watched "$PATIENCE" check --no-lock --cache-dir "$cache" "$@" | sed -un '/[0-9] packs$/p'; then
    return 0
  fi
  # restic also counts the files that an outage has kept from it as errors.
  reason=$(contact --no-lock cat config) || fail "cannot verify the repository: $reason"
  grep -qE 'repository contains errors|LoadIndex returned errors' "$WORK/errors" ||
    fail "cannot verify the repository: $(last_reason)"
  return 1
}

assert_undamaged() {
  [[ ! -e $RECORD/damaged ]] ||
    fail "the repository is damaged, so a restore may fail: musterctl data repair $UNIT"
}

# Compares the storage's list of files with the listings that the backups have cached. That finds
# missing files at almost no cost, but no changed bytes. A failure may be the fault of the cache.
passes_cached_check() {
  watched "$PATIENCE" check --no-lock --with-cache &>/dev/null
}

# Checks the structure. Each week it also reads one part of the data, and all after a longer pause.
verify_repository() {
  local week=$((EPOCHSECONDS / WEEK_SECONDS)) last
  local -a options=()
  assert_undamaged
  last=$(recorded verified-week)
  echo 'Verifying the repository'

  if [[ $last == "$week" && ! -e $RECORD/verify-error ]] && passes_cached_check; then
    # A restore that has failed meanwhile has removed the file, to ask for a full check.
    touch -c "$RECORD/verified-week"
    return 0
  fi

  case $((week - ${last:-0})) in
    0) ;;
    1) options=("--read-data-subset=$((week % PARTS + 1))/$PARTS") ;;
    *) options=(--read-data) ;;
  esac
  # The errors of the first check may come from an outage that has ended.
  check_repository "${options[@]}" || check_repository "${options[@]}" || record damaged
  assert_undamaged
  record verified-week "$week"
}

# Makes restic forget the data that it cannot read, so that the next copy uploads them again.
drop_unreadable_data() {
  local -a packs
  echo 'Looking for damaged data'
  # A good copy in the cache would hide a damaged file of the index.
  if restic_has repair 'packs'; then
    must repair index -q --no-cache
  else
    must rebuild-index -q --no-cache
  fi
  if check_repository --read-data; then
    return 0
  fi
  mapfile -t packs < <(
    grep -oP '^restic repair packs \K.*|^Pack ID does not match, want \K\w+|^pack \K\w+(?= contains)' \
      "$WORK/errors" | tr ' ' '\n' | sort -u
  )
  ((${#packs[@]} > 0)) || return 0
  if ! restic_has repair 'packs'; then
    fail "this restic is too old to remove damaged files. Delete them from the folder $UNIT/data" \
      "of the storage, and repeat the repair: ${packs[*]}"
  fi
  # restic leaves copies of the packs in the working directory. The next check removes them.
  (cd "$RESTIC_CACHE_DIR/check-$UNIT" && must repair packs -q "${packs[@]}")
}

# Prints the snapshots that refer to data which the repository does not have.
list_broken_snapshots() {
  local json id
  json=$(must snapshots --json)
  for id in $(snapshot_ids <<<"$json"); do
    if ! watched "$PATIENCE" stats --no-lock --mode raw-data "$id" &>/dev/null; then
      grep -qE 'blob \S+ not found|not found in repository' "$WORK/errors" ||
        fail "cannot read the snapshot ${id::8}: $(last_reason)"
      echo "${id::8}"
    fi
  done
}

# The new copy has healed all snapshots whose files the machine still has. This handles the others.
finish_repair() {
  local mode=$1 ids
  local -a broken
  if ! check_repository 2>/dev/null; then
    record damaged
    ids=$(list_broken_snapshots)
    read -ra broken <<<"${ids//$'\n'/ }"
    ((${#broken[@]} == 0)) || replace_broken_snapshots "$mode" "${broken[@]}"
  fi
  if ! check_repository --read-data; then
    record damaged
    fail "the repository cannot be repaired: rename the folder $UNIT in the storage," \
      'and repeat the repair, which then creates a new one'
  fi
  record verified-week $((EPOCHSECONDS / WEEK_SECONDS))
  rm -f "$RECORD/damaged" "$RECORD/vanished"
  echo 'All data in the repository are readable.'
}

replace_broken_snapshots() {
  local mode=$1
  shift
  if [[ $mode == forget ]]; then
    echo "Removing the snapshots that have lost data: $*"
  elif restic_has repair 'snapshots'; then
    echo "Replacing the snapshots that have lost data with partial ones: $*"
    must repair snapshots "$@"
  else
    fail "the snapshots $* have lost data, and this restic is too old to keep the rest of them." \
      "To remove them: musterctl data repair --forget $UNIT"
  fi
  must forget -q "$@"
}
