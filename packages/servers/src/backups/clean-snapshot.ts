import { createHash, randomUUID } from 'node:crypto';
import { mkdir, mkdtemp, open, readdir, rm, truncate, writeFile } from 'node:fs/promises';
import type { FileHandle } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { snapshotHashBytes } from '@muster/cluster-backup/snapshot-check';
import type { Log } from '@muster/core/runtime/log';
import type { EtcdSnapshot } from '@muster/registry/members/member-data';
import { runProgram } from '@muster/systemd/programs/run-program';

/** A snapshot in a file that has no name any more. The caller has to close it. */
export interface SpooledSnapshot extends EtcdSnapshot {
  readonly close: () => Promise<void>;
}

interface SpoolOptions {
  readonly state: string;
  readonly etcdutl: string;
  readonly log: Log;
  readonly signal: AbortSignal;
}

const prefix = 'backup-copy.';
/** This prefix tells the directories of running backups from those that a crash has left. */
const ownPrefix = `${prefix}${randomUUID()}.`;
const defragmentMs = 600_000;

/**
 * Copies a snapshot to the disk, and defragments the copy. etcd's snapshot has all pages of its
 * database, and the free ones still contain what was removed long ago, such as secrets. If etcdutl
 * fails, the copy stays as it is, because a backup with old values is better than none.
 * @returns null, before it reads the snapshot, if `state` cannot be written
 */
export async function spoolWithoutFreePages(
  snapshot: EtcdSnapshot,
  { state, etcdutl, log, signal }: SpoolOptions,
): Promise<SpooledSnapshot | null> {
  const data = await createDataDirectory(state).catch(() => null);
  if (data === null) return null;
  try {
    const database = join(data, 'member/snap/db');
    await mkdir(dirname(database), { recursive: true });
    await writeFile(database, snapshot.chunks, { signal, mode: 0o600 });
    await truncate(database, snapshot.bytes - snapshotHashBytes);
    const { status, errorText } = await runProgram([etcdutl, 'defrag', `--data-dir=${data}`], {
      timeoutMs: defragmentMs,
      signal,
    });
    signal.throwIfAborted();
    if (status !== 0) log.warn({ problem: errorText }, 'a backup keeps the free pages of etcd');
    const file = await open(database);
    const bytes = (await file.stat()).size + snapshotHashBytes;
    return { bytes, chunks: withChecksum(file), close: () => file.close() };
  } finally {
    await rm(data, { recursive: true, force: true });
  }
}

async function createDataDirectory(parent: string): Promise<string> {
  for (const name of await readdir(parent)) {
    if (name.startsWith(prefix) && !name.startsWith(ownPrefix))
      await rm(join(parent, name), { recursive: true, force: true });
  }
  return mkdtemp(join(parent, ownPrefix));
}

async function* withChecksum(database: FileHandle): AsyncGenerator<Uint8Array> {
  const hash = createHash('sha256');
  for await (const chunk of database.createReadStream({ start: 0, autoClose: false })) {
    hash.update(chunk);
    yield chunk;
  }
  yield hash.digest();
}
