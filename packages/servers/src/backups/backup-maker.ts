import { statfs } from 'node:fs/promises';
import { join } from 'node:path';
import type { BackupManifest, MissingBundle } from '@muster/cluster-backup/manifest';
import { packBackup } from '@muster/cluster-backup/pack';
import type { BundleToPack } from '@muster/cluster-backup/pack';
import { verifySnapshotStream } from '@muster/cluster-backup/snapshot-check';
import type { BackupStreamFactory } from '@muster/control/common/context';
import { RequestError } from '@muster/control/common/errors';
import type { Manifest } from '@muster/core/files/manifest';
import type { BundleStore, GzipLevel } from '@muster/core/interfaces/bundle-store';
import type { Digest } from '@muster/core/model/bundle';
import type { Revision } from '@muster/core/model/unit';
import { diskBytesForBackup } from '@muster/core/recovery/server-health';
import { messageOf, StoreUnavailableError } from '@muster/core/runtime/errors';
import type { ClockAndLog, Log } from '@muster/core/runtime/log';
import { version } from '@muster/core/runtime/version';
import type { EtcdAdmin } from '@muster/registry/members/etcd-admin';
import type { MemberStatus } from '@muster/registry/members/etcd-maintenance';
import type { MemberDataReader } from '@muster/registry/members/member-data';
import { etcdProgram } from '../dev-etcd/etcd-child.ts';
import { spoolWithoutFreePages } from './clean-snapshot.ts';
import type { SpooledSnapshot } from './clean-snapshot.ts';

export interface BackupDependencies extends ClockAndLog {
  readonly admin: Pick<EtcdAdmin, 'store' | 'dataAt' | 'importantRecordsVersion'> & {
    readonly maintenance: Pick<EtcdAdmin['maintenance'], 'status'>;
  };
  /** The client URL of this server's member of etcd. */
  readonly ownEndpoint: string;
  /** Returns the highest etcd revision that this musterd has seen, or null if it has seen none. */
  readonly knownRevision: () => Revision | null;
  readonly prefix: string;
  readonly state: string;
}

export interface BackupBundleSource {
  /**
   * Ensures that a bundle is on this machine's disk, and fetches it from another machine if not.
   */
  readonly provide: (digest: Digest, signal: AbortSignal) => Promise<Manifest>;
  readonly send: BundleStore['send'];
  /** Keeps all bundles on this machine's disk until the returned function is called. */
  readonly keep?: () => () => void;
}

/** The member of etcd from which a backup is taken. The caller has to close `data`. */
export interface SnapshotSource {
  readonly data: MemberDataReader;
  readonly status: MemberStatus;
}

interface EndpointStatus {
  readonly endpoint: string;
  readonly status: MemberStatus;
}

/** Returns how many more free bytes the disk needs to take a copy of the database safely. */
export async function missingDiskBytes(state: string, databaseBytes: number): Promise<number> {
  const { bavail, bsize } = await statfs(state);
  return Math.max(0, diskBytesForBackup(databaseBytes) - bavail * bsize);
}

/**
 * Opens this server's etcd member if it is up to date, or else the member with the newest data.
 * @throws {StoreUnavailableError} if no member responds
 */
export async function openSnapshotSource(parts: BackupDependencies): Promise<SnapshotSource> {
  const { admin, ownEndpoint } = parts;
  const known = parts.knownRevision() ?? 0;
  const failures: unknown[] = [];
  const ask = (endpoint: string): Promise<EndpointStatus[]> =>
    admin.maintenance.status(endpoint).then(
      (status) => [{ endpoint, status }],
      (error: unknown) => {
        failures.push(error);
        return [];
      },
    );
  const responses = await ask(ownEndpoint);
  if (!responses.some(({ status }) => status.leader !== null && status.revision >= known)) {
    const others = admin.store.endpoints.filter((endpoint) => endpoint !== ownEndpoint);
    responses.push(...(await Promise.all(others.map(ask))).flat());
  }
  const hasLeader = ({ status }: EndpointStatus): number => Number(status.leader !== null);
  const [best] = responses.toSorted(
    (a, b) => b.status.revision - a.status.revision || hasLeader(b) - hasLeader(a),
  );
  if (best === undefined) {
    throw new StoreUnavailableError(
      `no member of etcd can give a backup (${messageOf(failures[0])}); the automatic ones are in ${join(parts.state, 'backups')}`,
    );
  }
  return { data: admin.dataAt(best.endpoint), status: best.status };
}

/** Streams a backup without bundles. */
export async function* packBackupWithoutBundles(
  parts: BackupDependencies,
  origin: SnapshotSource,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const manifest = await manifestOf(parts, origin);
  const snapshot = await takeSnapshot(parts, origin, signal);
  try {
    yield* packBackup({ manifest, snapshot, bundles: [] }, signal);
  } finally {
    await snapshot.close();
  }
}

/**
 * Returns the function that streams the response body of `GET /v1/backup`.
 * @param onFullBackup - gets the time of each backup that was sent whole, with all needed bundles
 */
export function createBackupStreamer(
  parts: BackupDependencies,
  bundles: BackupBundleSource,
  onFullBackup: (savedAt: number) => Promise<void>,
  level: GzipLevel = 1,
): BackupStreamFactory {
  return async function* (files, signal) {
    const origin = await openSnapshotSource(parts);
    let snapshot: SpooledSnapshot | undefined;
    const release = files === 'none' ? undefined : bundles.keep?.();
    try {
      const earlier = files === 'none' ? [] : await origin.data.bundles();
      let manifest = await manifestOf(parts, origin);
      snapshot = await takeSnapshot(parts, origin, signal);
      let present: readonly Digest[] = [];
      if (files !== 'none') {
        const found = await gatherBundles(origin.data, earlier, bundles, parts.log, signal);
        if (files === 'all') assertNoneNeeded(found.missing);
        const more = found.missing.length === 0 ? {} : { missingTrees: found.missing };
        manifest = { ...manifest, parts: ['etcd', 'files'], ...more };
        present = found.present;
      }
      const contents = { manifest, snapshot, bundles: toPack(present, bundles, signal) };
      yield* packBackup(contents, signal, level);
      const lacksBundles = manifest.missingTrees?.some(({ units }) => units.length > 0) ?? false;
      if (files !== 'none' && !lacksBundles) await onFullBackup(manifest.savedAt);
    } finally {
      release?.();
      origin.data.close();
      await snapshot?.close();
    }
  };
}

/** Makes a backup with all available bundles, and passes it to `upload`. Then throws if one is missing. */
export type BackupUploader = (
  upload: (archive: AsyncIterable<Uint8Array>) => Promise<unknown>,
  signal: AbortSignal,
) => Promise<void>;

/** @param onFullBackup - as for `createBackupStreamer`, but it is called only after the upload */
export function createBackupUploader(
  parts: BackupDependencies,
  bundles: BackupBundleSource,
  onFullBackup: (savedAt: number) => Promise<void>,
): BackupUploader {
  return async (upload, signal) => {
    const made: { fullAt?: number; error?: unknown } = {};
    const onPacked = async (savedAt: number): Promise<void> => {
      made.fullAt = savedAt;
    };
    // The upload compresses the archive, in a form in which restic finds the unchanged parts.
    const stream = createBackupStreamer(parts, bundles, onPacked, 0);
    // The upload only notices that its input breaks off, so the reason is kept here.
    const chunks = stream('available', signal)[Symbol.asyncIterator]();
    const next = () =>
      chunks.next().catch((error: unknown) => {
        made.error = error;
        throw error;
      });
    try {
      await upload({ [Symbol.asyncIterator]: () => ({ next }) });
    } catch (error) {
      throw made.error ?? error;
    } finally {
      await chunks.return?.();
    }
    if (made.fullAt === undefined)
      throw new Error(
        'the backup lacks files of units that no machine could supply: bring their machines back, or apply those units again',
      );
    await onFullBackup(made.fullAt);
  };
}

async function manifestOf(
  parts: BackupDependencies,
  { data, status }: SnapshotSource,
): Promise<BackupManifest> {
  const { format, ...cluster } = await data.cluster();
  return {
    format,
    parts: ['etcd'],
    cluster,
    prefix: parts.prefix,
    savedAt: Math.round(parts.clock.now()),
    versions: { muster: version, etcd: status.version },
    ...(status.leader === null ? { lacksMajority: true } : {}),
  };
}

/**
 * Takes a snapshot to the disk, so that a slow reader cannot block etcd. If the disk is too full for
 * that, the snapshot is streamed with its free pages.
 */
async function takeSnapshot(
  { state, log }: BackupDependencies,
  { data }: SnapshotSource,
  signal: AbortSignal,
): Promise<SpooledSnapshot> {
  const { bytes, chunks } = await data.snapshot();
  const mismatch = (): Error =>
    new StoreUnavailableError('the snapshot that etcd has sent is not whole; try again');
  const snapshot = { bytes, chunks: verifySnapshotStream(chunks, mismatch) };
  const hasRoom = (await missingDiskBytes(state, bytes)) === 0;
  const options = { state, etcdutl: `${etcdProgram()}utl`, log, signal };
  const spooled = hasRoom && (await spoolWithoutFreePages(snapshot, options));
  if (spooled) return spooled;
  log.warn(
    { problem: `${state} is too full, or read-only` },
    'a backup keeps the free pages of etcd',
  );
  return { ...snapshot, close: () => Promise.resolve() };
}

/**
 * Fetches all bundles that the snapshot refers to. A full disk may remove a record at any time, so
 * the records are read on both sides of the snapshot.
 * @param earlier - the bundles that had a record right before the snapshot
 */
async function gatherBundles(
  data: MemberDataReader,
  earlier: readonly Digest[],
  { provide }: BackupBundleSource,
  log: Log,
  signal: AbortSignal,
): Promise<{ present: Digest[]; missing: MissingBundle[] }> {
  const present: Digest[] = [];
  const lost: Digest[] = [];
  for (const digest of new Set([...(await data.bundles()), ...earlier])) {
    try {
      await provide(digest, signal);
      present.push(digest);
    } catch (err) {
      signal.throwIfAborted();
      log.warn({ tree: digest, err }, 'cannot get an upload for a backup');
      lost.push(digest);
    }
  }
  const users = lost.length === 0 ? [] : await data.usersOf(lost);
  const missing = [...users].map(([digest, units]) => ({ digest, units: [...units].sort() }));
  return { present, missing };
}

function assertNoneNeeded(missing: readonly MissingBundle[]): void {
  const [first, ...more] = new Set(missing.flatMap(({ units }) => units));
  if (first === undefined) return;
  const units = more.length === 0 ? first : `${first} and ${more.length} more`;
  const message = `this server cannot get the files of ${units}: apply or start them again, or ask for files=available`;
  throw new RequestError('tree-missing', message);
}

/** Yields the bundles lazily, so that only one manifest is in memory at a time. */
async function* toPack(
  digests: readonly Digest[],
  { provide, send }: BackupBundleSource,
  signal: AbortSignal,
): AsyncGenerator<BundleToPack> {
  for (const digest of digests) {
    const manifest = await provide(digest, signal);
    yield { manifest, send: (selection) => send(digest, selection, 0) };
  }
}
