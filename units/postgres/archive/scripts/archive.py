"""maintain and restore-step share these functions."""
import fcntl
import json
import os
import subprocess
import sys
from pathlib import Path

STATE = Path(os.environ['STATE_DIRECTORY'])
PGBACKREST = '/srv/pg-archive/pgbackrest'
# A replay can stop only before a commit, so an idle database needs this one.
COMMIT = 'SET synchronous_commit = local; SELECT pg_current_xact_id()'
sys.stdout.reconfigure(line_buffering=True)
os.chdir(STATE)


class Failure(Exception):
    """The user gets this message without a traceback."""


def run(*command, **options):
    ended = subprocess.run(command, capture_output=True, text=True, **options)
    if ended.returncode != 0:
        raise Failure(ended.stderr.strip() or f'{command[0]} has ended with status {ended.returncode}.')
    return ended.stdout.strip()


def pgbackrest(*arguments, timeout=45):
    """Without a timeout, pgbackrest retries a dead storage for many minutes."""
    try:
        return run(PGBACKREST, *arguments, timeout=timeout)
    except subprocess.TimeoutExpired:
        raise Failure(f'The storage of the archive has not answered "{arguments[0]}" within {timeout} s.') from None


def read_info():
    """Returns the backups, oldest first, and the range of the WAL."""
    [info] = json.loads(pgbackrest('info', '--output=json'))
    # pgbackrest has the status 0 even then. The lower codes stand for an empty archive.
    if info['status']['code'] > 3:
        raise Failure('The archive cannot be read: ' + info['repo'][0]['status']['message'])
    return info['backup'], info['archive'][-1] if info['archive'] else None


def timeline_of(wal_file):
    return int(wal_file[:8], 16)


def lock(name, wait=False):
    """Returns whether this process has got the lock, which it keeps until it ends."""
    try:
        fcntl.flock(os.open(name, os.O_CREAT | os.O_WRONLY, 0o600), fcntl.LOCK_EX | (0 if wait else fcntl.LOCK_NB))
    except BlockingIOError:
        return False
    return True
