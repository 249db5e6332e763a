import type { ClusterSnapshot, ClusterView, Machine } from '@muster/core';
import { FilesNoSpaceError } from '@muster/core/files';
import type {
  Digest,
  TreeContentStream,
  Manifest,
  FileSelection,
  TreeStore,
} from '@muster/core/files';
import type { TreeStoredBody } from '@muster/protocol';
import { assertFeatureSupported } from '../http/assert-supported.ts';
import type { ApiContext } from '../http/context.ts';
import { HttpError } from '../http/http-error.ts';
import { viewCatchUpTimeoutMs } from '../http/retry.ts';
import {
  formatMachineName,
  keepersWithTree,
  machineHasTree,
  machinesWithTree,
  presentKeepers,
} from './holders.ts';

export type TreeUploadContext = Pick<ApiContext, 'units' | 'clock' | 'self'> & {
  readonly signal: AbortSignal;
};

export interface TreeUpload {
  readonly manifest: Manifest;
  readonly files: TreeContentStream;
  readonly downloads: readonly string[];
}

/** How long to wait for keepers. A new leader picks them within this time. */
const pickingMs = 15_000;
/** How long to wait for a keeper that is full or stopped, in case it recovers or is replaced. */
const recoveryMs = 15_000;
/** The timeout for replication: a minute, plus a second per megabyte. Fetching goes on after it. */
const fetchingMs = (bytes: number): number => 60_000 + bytes / 1000;

/**
 * Adds a tree to this keeper's store, writes its record, and waits until it is replicated. Each
 * step is idempotent, so the same upload finishes one that crashed, and repairs a lost tree.
 */
export async function storeAndReplicateTree(
  context: TreeUploadContext,
  store: TreeStore,
  upload: TreeUpload,
): Promise<TreeStoredBody> {
  const { units, clock } = context;
  const { digest, bytes, files } = upload.manifest;
  await addTree(context, store, upload);
  const record = { digest, bytes, files, isSafe: false, downloads: upload.downloads };
  const begun = clock.monotonic();
  let written = await units.trees.note(record);
  for (;;) {
    const view = await units.cluster();
    const snapshot = await view.atLeast(written.modRevision, viewCatchUpTimeoutMs);
    const copies = copiesOf(snapshot, digest);
    const isAlone = copies.count > 0 && copies.lacking.every(cannotFetch);
    const isLate = clock.monotonic() - begun >= (isAlone ? recoveryMs : fetchingMs(bytes));
    // One copy is enough if the other keepers are full or stopped, or no fix could be deployed. It
    // is also enough for a tree that was safe before, because the upload is then a repair.
    const isOneEnough = isAlone || (written.isSafe && copies.count > 0);
    const tree = snapshot.trees.get(digest);
    if (copies.areEnough || (isLate && isOneEnough)) {
      const machines = machinesWithTree(snapshot, digest).length;
      const warnings = copies.count > 1 ? [] : [onlyCopy(snapshot, digest, copies)];
      const revision = tree === undefined ? null : await units.trees.markSafe(tree);
      if (revision !== null) return { revision, digest, machines, warnings };
    } else if (isLate) throw tooFewCopies(snapshot, copies);
    // If the record is gone, write it again, because the other keepers fetch only recorded trees.
    if (tree !== undefined) await nextChange(context, view, snapshot);
    else written = await units.trees.note(record);
  }
}

/**
 * Waits for a snapshot in which a keeper is present.
 * @throws {HttpError} after a timeout
 */
export async function waitForAnyKeeper(context: TreeUploadContext): Promise<ClusterSnapshot> {
  const { units, clock } = context;
  const begun = clock.monotonic();
  for (;;) {
    const view = await units.cluster();
    const snapshot = await view.atLeast(1, viewCatchUpTimeoutMs);
    if (presentKeepers(snapshot).length > 0) return snapshot;
    assertFeatureSupported(snapshot, 'files');
    if (clock.monotonic() - begun >= pickingMs) throw noKeeperError(snapshot);
    await nextChange(context, view, snapshot);
  }
}

export function noKeeperError(snapshot: ClusterSnapshot | null): HttpError {
  const absent = snapshot?.keepers?.machines.filter((id) => !snapshot.machines.has(id)) ?? [];
  const why =
    absent.length > 0
      ? `the machines that keep files are absent (${absent.join(', ')}): bring one back`
      : 'no machine keeps files: that takes a machine that runs units, is a server if the cluster has servers, and has a TCP address in api.listen unless it is the only one';
  return new HttpError(503, 'no-keeper', why);
}

async function addTree(
  { self, signal }: TreeUploadContext,
  store: TreeStore,
  { manifest, files }: TreeUpload,
): Promise<void> {
  const open = async (missing: FileSelection): Promise<TreeContentStream> => {
    if (missing.every((bits, i) => (bits & ~(files.selection[i] ?? 0)) === 0)) return files;
    const message = 'the keeper lacks more files than were sent: send them again';
    throw new HttpError(409, 'tree-missing', message);
  };
  try {
    await store.add(manifest, open, { signal });
  } catch (cause) {
    if (!(cause instanceof FilesNoSpaceError)) throw cause;
    const message = `machine ${self.machineId} (${self.hostname}) cannot keep the files: ${cause.message}`;
    throw new HttpError(507, cause.code, message, { cause });
  }
}

interface Copies {
  /** The number of keepers that have the tree. Other machines do not count: a worker may lie. */
  readonly count: number;
  readonly lacking: readonly Machine[];
  readonly areEnough: boolean;
}

function copiesOf(snapshot: ClusterSnapshot, digest: Digest): Copies {
  const count = keepersWithTree(snapshot, digest).length;
  const lacking = presentKeepers(snapshot).filter(
    ({ id }) => !machineHasTree(snapshot, id, digest),
  );
  return { count, lacking, areEnough: count >= 2 || (count === 1 && lacking.length === 0) };
}

function cannotFetch({ awaySince, lacksRoomForTrees }: Machine): boolean {
  return awaySince !== null || lacksRoomForTrees === true;
}

function whyLacking(machine: Machine): string {
  const name = `machine ${formatMachineName(machine)}`;
  if (machine.awaySince !== null) return `${name} has no running musterd`;
  if (machine.lacksRoomForTrees) return `${name} has no room`;
  return `${name} has not fetched them, and the log of its musterd says why`;
}

function onlyCopy(snapshot: ClusterSnapshot, digest: Digest, { lacking }: Copies): string {
  const names = keepersWithTree(snapshot, digest).map(formatMachineName).join(', ');
  const why = lacking.length === 0 ? '' : `, because ${lacking.map(whyLacking).join(' and ')}`;
  return `only machine ${names} keeps the files${why}; if the one copy is lost, they have to be sent again`;
}

function tooFewCopies(snapshot: ClusterSnapshot, { lacking }: Copies): HttpError {
  if (lacking.length === 0) return noKeeperError(snapshot);
  const reasons = lacking.map(whyLacking).join('; ');
  const message = `the files have arrived, but not on two keepers: ${reasons}. Mend that and try again. To go on with one copy, stop musterd on the keepers that do not fetch, and start it again after the upload`;
  return new HttpError(503, 'files-few-copies', message);
}

/** Resolves when the view has another snapshot, or after a second. */
async function nextChange(
  { clock, signal }: TreeUploadContext,
  view: ClusterView,
  seen: ClusterSnapshot,
): Promise<void> {
  const changed = new AbortController();
  const unsubscribe = view.onChange(() => changed.abort());
  try {
    if (view.snapshot() === seen) await clock.sleep(1000, changed.signal);
  } finally {
    unsubscribe();
  }
  signal.throwIfAborted();
}
