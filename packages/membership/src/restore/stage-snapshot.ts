import { randomUUID } from 'node:crypto';
import { mkdir, rm, stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import type { Revision } from '@muster/core/model/unit';
import { manualPage } from '@muster/core/runtime/manual';
import { formatBytes } from '@muster/core/text/quantities';
import { serviceUrl } from '@muster/host/config/membership';
import { openEtcdAdmin } from '@muster/registry/members/etcd-admin';
import type { EtcdAdmin } from '@muster/registry/members/etcd-admin';
import { RestoredEtcdEditor } from '@muster/registry/members/restored-data';
import type { BackupClusterInfo } from '@muster/registry/members/restored-data';
import { SetupError } from '../setup/setup.ts';
import { startEtcdProgram, startPrivateEtcd } from './private-etcd.ts';
import type { RestoreWorkspace } from './private-etcd.ts';

/** The machine that becomes the only server. */
export interface RestoreTargetMachine {
  readonly id: string;
  readonly hostname: string;
  readonly address: string;
}

export interface StageSnapshotOptions {
  /** The path of a snapshot of etcd, or of a member's database. */
  readonly snapshot: string;
  readonly prefix: string;
  readonly server: RestoreTargetMachine;
  /** The highest revision that a machine is known to have acted on. */
  readonly above: Revision;
  /** In ms since the epoch. */
  readonly now: number;
}

/** Restored data, which is open in a private etcd. */
export interface RestoredEtcdData extends AsyncDisposable {
  /** The random id of this restore. As etcd's cluster token, it also changes etcd's cluster id. */
  readonly id: string;
  readonly firstRevision: Revision;
  /** The revision of the snapshot. */
  readonly formerRevision: Revision;
  readonly saved: BackupClusterInfo;
  /** Whether the data has the setting `etcd=large`. */
  readonly isLarge: boolean;
  readonly admin: EtcdAdmin;
  readonly data: RestoredEtcdEditor;
  /** Stops the private etcd. The call is idempotent. */
  readonly close: () => Promise<void>;
}

/** The disk space that etcd preallocates for two segments of its write-ahead log. */
const logBytes = 2 * 64_000_000;
/** The margin above a revision that is ahead of the clock. It covers unreported writes. */
const revisionMargin = 1_000_000_000;

/** Returns the directory with the staged files, which will replace those of the state directory. */
export function stagedStateDirectory({ directory }: Pick<RestoreWorkspace, 'directory'>): string {
  return join(directory, 'state');
}

/**
 * Restores a snapshot as a single-member cluster, and opens it in a private etcd. Its revision is
 * the time in microseconds, so that it also increases when one snapshot is restored twice.
 * @throws {SetupError}
 */
export async function stageSnapshot(
  place: RestoreWorkspace,
  options: StageSnapshotOptions,
): Promise<RestoredEtcdData> {
  const { snapshot, prefix, server, above, now } = options;
  const directory = join(stagedStateDirectory(place), 'etcd/data');
  await rm(stagedStateDirectory(place), { recursive: true, force: true });
  await mkdir(join(stagedStateDirectory(place), 'etcd'), { recursive: true, mode: 0o700 });
  await assertDiskSpace(place, (await stat(snapshot)).size + logBytes);
  const status = startEtcdProgram(place, ['etcdutl', 'snapshot', 'status', snapshot], {
    'write-out': 'json',
  });
  const { revision: former }: { revision: Revision } = JSON.parse(await status.output());
  const highest = Math.max(former, above);
  const revision = highest < now * 1000 ? Math.floor(now * 1000) : highest + revisionMargin;
  const id = randomUUID();
  const peerUrl = serviceUrl(server.address, 'peers');
  await startEtcdProgram(place, ['etcdutl', 'snapshot', 'restore', snapshot], {
    name: server.id,
    'data-dir': directory,
    'initial-cluster': `${server.id}=${peerUrl}`,
    'initial-advertise-peer-urls': peerUrl,
    'initial-cluster-token': id,
    'bump-revision': revision - former,
    'mark-compacted': true,
    // A member's database has no checksum, and a backup's was verified when it was unpacked.
    'skip-hash-check': true,
  }).output();

  const etcd = await startPrivateEtcd(place, { data: directory, name: server.id });
  const admin = openEtcdAdmin({ ...etcd.options, prefix });
  const data = new RestoredEtcdEditor(admin.store, prefix);
  const close = async (): Promise<void> => {
    await admin.store.close();
    await etcd.child.end('SIGTERM');
  };
  try {
    await etcd.child.until(() => data.disarmAlarms().then(() => true));
    const saved = await data.read(revision);
    const { servers, isLarge = false } = await admin.roster.read();
    if (saved === null || servers.length === 0) {
      throw new SetupError(
        `this data has no cluster below ${prefix} whose servers run etcd: set etcd.prefix if it had another prefix, and for an etcd that you operate see ${manualPage('docs/reference/backups.md')}`,
      );
    }
    const revisions = { firstRevision: revision + 1, formerRevision: former };
    return { id, ...revisions, saved, isLarge, admin, data, close, [Symbol.asyncDispose]: close };
  } catch (error) {
    await close();
    throw error;
  }
}

/** @throws {SetupError} if fewer than `bytes` are free on the directory's disk */
export async function assertDiskSpace(
  { directory }: Pick<RestoreWorkspace, 'directory'>,
  bytes: number,
): Promise<void> {
  const { bavail, bsize } = await statfs(directory);
  const lack = bytes - bavail * bsize;
  if (lack <= 0) return;
  throw new SetupError(
    `the disk of ${directory} has too little room: free at least ${formatBytes(lack, 'up')} there`,
  );
}
