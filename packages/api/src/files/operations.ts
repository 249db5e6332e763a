import {
  maxGzippedManifestBytes,
  gzipManifest,
  gunzipManifest,
} from '@muster/client/bundle-bodies';
import { budgetBytesPerBundleEntry } from '@muster/control/access/hourly-budgets';
import { perServer } from '@muster/control/common/context';
import type { ControlContext } from '@muster/control/common/context';
import { RequestError } from '@muster/control/common/errors';
import { tryMachinesInOrder } from '@muster/control/files/ask-machines';
import type { BundleOperation } from '@muster/control/files/ask-machines';
import { rethrowWithDiskUsage } from '@muster/control/files/full-disk-error';
import { machinesWithBundle, rankReplicasForUpload } from '@muster/control/files/holders';
import {
  waitForAnyReplica,
  storeAndReplicateBundle,
  noBundleReplicaError,
} from '@muster/control/files/keep-bundle';
import {
  renderProjectBundles,
  renderBundle,
  renderBundles,
  scopeDownloadKeysToProject,
} from '@muster/control/files/render-bundles';
import { bundleLimits } from '@muster/core/files/manifest';
import type { Manifest } from '@muster/core/files/manifest';
import { selectedFiles, buildSelection } from '@muster/core/files/selection';
import type { ServedBundles } from '@muster/core/interfaces/bundle-store';
import type { Digest } from '@muster/core/model/bundle';
import { forEachLimited } from '@muster/core/runtime/concurrency';
import { NotFoundError } from '@muster/core/runtime/errors';
import type { BundlesBody, BundleStoredBody } from '@muster/protocol/bodies';
import * as schemas from '@muster/protocol/schemas/bundle-schemas';
import { listFreshnessQuery } from '@muster/protocol/schemas/queries';
import { addAuditFields } from '../http/audit.ts';
import type { Caller } from '../http/caller.ts';
import { sendJson } from '../http/exchange.ts';
import type { HttpExchange } from '../http/exchange.ts';
import { StreamLimit } from '../http/stream-limit.ts';
import { BinaryTransfer } from '../http/transfer.ts';
import { sendSnapshotBody, snapshotGetHandler } from '../lists/list-handlers.ts';
import { snapshotForRequest } from '../lists/list-snapshot.ts';
import { validateBody, validateQuery } from '../v1/check-body.ts';
import { defineOperations } from '../v1/define-operations.ts';
import type { Handler } from '../v1/define-operations.ts';

/** One request about the content of a bundle. */
interface BundleRequest extends ControlContext {
  readonly exchange: HttpExchange;
  readonly signal: AbortSignal;
  readonly transfer: BinaryTransfer;
  readonly streams: FileStreams;
  readonly digest: Digest;
  /** True if the request is served from this machine's store alone, and never forwarded. */
  readonly isLocal: boolean;
}

type BundleLookup = Omit<BundleRequest, 'exchange' | 'transfer' | 'streams'>;

/** A manifest is charged at most this much against `BodyMemoryLimit`, so that any one fits. */
const maxCountedBytes = 16 * 1024 ** 2;

const streamsOf = perServer(() => new FileStreams());

function transferring<Result>(
  answer: (request: BundleRequest) => Promise<Result>,
): Handler<Promise<Result>> {
  return (exchange, context) =>
    BinaryTransfer.run(exchange, context.clock, (transfer) => {
      const { caller, query, signal } = exchange;
      const isMachine = caller.role === 'server' || caller.role === 'worker';
      const asksLocal = validateQuery(schemas.localBundleQuery, query).local === 'true';
      const isLocal = isMachine || (asksLocal && caller.role !== 'deployer');
      const digest = readDigest(exchange);
      const streams = streamsOf(context);
      return answer({ ...context, exchange, signal, transfer, digest, isLocal, streams });
    });
}

const machines = ['worker', 'server'] as const;
const passedOn = ['machine-unreachable', 'no-keeper'] as const;

export const fileOperations = defineOperations({
  '/v1/trees': {
    GET: {
      roles: machines,
      deployers: 'caller',
      summary: 'Lists the uploads, their replicas and the units that use them.',
      query: schemas.bundlesQuery,
      handle: listBundles,
    },
  },
  '/v1/trees/{digest}': {
    GET: {
      roles: machines,
      summary: 'Returns one upload, and the machines that have it.',
      query: listFreshnessQuery,
      errors: ['not-found'],
      handle: snapshotGetHandler((snapshot, exchange) =>
        renderBundle(snapshot, readDigest(exchange)),
      ),
    },
    PUT: {
      // A server that is no replica passes an admin's request on with its own certificate.
      roles: ['server'],
      deployers: 'caller',
      summary: 'Uploads files, and responds when they are safely stored.',
      description:
        'The response comes when the upload has two replicas, or one if no second machine for them is reachable. If all other such machines are full or their musterd is stopped, one is enough after 15 s, and `warnings` says so. An upload can be repeated after any failure, and also repairs lost files. After `files-few-copies`, those machines keep trying, and the next upload sends no file again. To continue with one replica, stop musterd on those that do not fetch. Start it again after the upload, or their units move after `agent.away`. A server calls this only to forward an upload.',
      query: schemas.bundleUploadQuery,
      errors: [
        ...passedOn,
        'conflict',
        'files-few-copies',
        'files-mismatch',
        'files-no-space',
        'store-full',
        'tree-missing',
      ],
      handle: transferring(putBundle),
    },
  },
  '/v1/trees/{digest}/manifest': {
    GET: {
      roles: machines,
      deployers: 'tree',
      summary: 'Returns the manifest of an upload.',
      query: schemas.localBundleQuery,
      errors: ['machine-unreachable', 'not-found'],
      handle: transferring(sendManifest),
    },
  },
  '/v1/trees/{digest}/missing': {
    POST: {
      roles: machines,
      isReadOnly: true,
      deployers: 'caller',
      summary: 'Selects the files of a manifest that an upload must include. Nothing is stored.',
      query: schemas.localBundleQuery,
      errors: passedOn,
      handle: transferring(sendMissing),
    },
  },
  '/v1/trees/{digest}/read': {
    POST: {
      roles: machines,
      isReadOnly: true,
      deployers: 'tree',
      summary: 'Downloads selected files of an upload.',
      description:
        'A machine sends four streams at a time to workers, at most three of them to the same one, and four to all other callers. Further requests fail with `busy`.',
      query: schemas.localBundleQuery,
      errors: ['files-mismatch', 'machine-unreachable', 'not-found'],
      handle: transferring((request) =>
        request.streams.admit(request.exchange.caller, () => sendFiles(request)),
      ),
    },
  },
});

function readDigest({ params }: HttpExchange): Digest {
  return validateBody(schemas.bundleDigest, params['digest'], 'the digest');
}

async function listBundles(exchange: HttpExchange, context: ControlContext) {
  const { caller, query, signal } = exchange;
  const digests = validateQuery(schemas.bundleCheckQuery, query).check?.split(',');
  const snapshot = await snapshotForRequest(exchange, context);
  const { project } = caller;
  const all =
    project === undefined ? renderBundles(snapshot) : renderProjectBundles(snapshot, project);
  if (digests === undefined) return sendSnapshotBody<BundlesBody>(exchange, context, all);

  const isLocal = caller.role === 'server' || caller.role === 'worker';
  const trees = all.trees.filter(({ digest }) => digests.includes(digest));
  const lost = new Set<Digest>();
  await forEachLimited(trees, 4, async ({ digest, needsUpload }) => {
    if (needsUpload) return;
    await findManifest({ ...context, signal, digest, isLocal }).catch(() => lost.add(digest));
  });
  return sendSnapshotBody<BundlesBody>(exchange, context, {
    ...all,
    trees: trees.map((tree) => (lost.has(tree.digest) ? { ...tree, needsUpload: true } : tree)),
    isChecked: true,
  });
}

async function putBundle(request: BundleRequest) {
  const { exchange, transfer, digest, signal, self } = request;
  const query = validateQuery(schemas.bundleUploadQuery, exchange.query);
  const deployerOf = exchange.caller.project ?? query.deployerOf;
  const keys = query.downloads?.split(',') ?? [];
  const downloads = scopeDownloadKeysToProject(exchange.caller.project, keys);
  // Wait for replicas before reading the body, so that a refused client has uploaded nothing.
  const snapshot = request.isLocal ? null : await waitForAnyReplica(request);
  const bundleReplicas = snapshot && rankReplicasForUpload(snapshot, digest, self.machineId);
  const length = (await transfer.take(4)).readUInt32BE();
  assertFits(length);
  const manifest = await readManifest(request, await transfer.take(length));
  addAuditFields(exchange.req, { bytes: manifest.bytes, files: manifest.files });
  const selection = await transfer.take(Math.ceil(manifest.entries.length / 8));
  const sent = selectedFiles(manifest, selection).reduce((sum, { size }) => sum + size, length);
  exchange.budget?.spend('etcd', downloads.join().length);
  exchange.budget?.spend('files', sent + manifest.entries.length * budgetBytesPerBundleEntry);
  let isUnread = true;
  async function* chunks(): AsyncGenerator<Uint8Array> {
    isUnread = false;
    yield* transfer.rest();
  }
  const files = { selection, chunks: { [Symbol.asyncIterator]: chunks } };
  const here = (store: ServedBundles) =>
    storeAndReplicateBundle({ ...request, deployerOf }, store, {
      manifest,
      files,
      downloads,
    }).catch((error: unknown) => rethrowWithDiskUsage(request, error));
  const question: BundleOperation<BundleStoredBody> = {
    here,
    there: (client) => client.putBundle(manifest, files, { downloads, deployerOf, signal }),
    canRepeat: () => isUnread,
  };
  const stored = await (bundleReplicas === null
    ? here(ownStore(request))
    : tryMachinesInOrder(request, bundleReplicas, question, noBundleReplicaError(null)));
  return sendJson(exchange.res, 200, stored);
}

async function sendMissing(request: BundleRequest): Promise<void> {
  const { transfer, digest, signal, self, units } = request;
  const gzipped = await transfer.takeUpTo(maxGzippedManifestBytes + 1);
  const manifest = await readManifest(request, gzipped);
  if (request.isLocal) return transfer.send([await ownStore(request).missing(manifest)]);
  const snapshot = (await units.cluster()).snapshot();
  const bundleReplicas = rankReplicasForUpload(snapshot, digest, self.machineId);
  // A plan must work without replicas. Report all files as missing, which suits any later replica.
  if (bundleReplicas.length === 0) return transfer.send([buildSelection(manifest, () => true)]);
  const question: BundleOperation<Uint8Array> = {
    here: (store) => store.missing(manifest),
    there: (client) => client.missingFiles(manifest, signal),
  };
  return transfer.send([
    await tryMachinesInOrder(request, bundleReplicas, question, noBundleReplicaError(null)),
  ]);
}

async function sendManifest(request: BundleRequest): Promise<void> {
  return request.transfer.send([await gzipManifest(await findManifest(request))]);
}

function findManifest(request: BundleLookup): Promise<Manifest> {
  const { digest, signal } = request;
  return askHolders(request, {
    here: async (store) => (await store.manifest(digest)) ?? notHere(request),
    there: (client) => client.bundleManifest(digest, signal),
  });
}

async function sendFiles(request: BundleRequest): Promise<void> {
  const { exchange, transfer, digest, signal, streams } = request;
  // Read one byte more than the largest selection, so that a body that is too long is refused.
  const selection = await transfer.takeUpTo(Math.ceil(bundleLimits.entries / 8) + 1);
  return askHolders(request, {
    here: (store) =>
      streams.run(exchange.caller, () => transfer.send(store.send(digest, selection))),
    there: (client) => transfer.send(client.readBundle(digest, selection, signal)),
    canRepeat: () => !exchange.res.headersSent,
  });
}

/** Tries the local store, which needs no etcd, and then the other machines that have the bundle. */
async function askHolders<T>(request: BundleLookup, question: BundleOperation<T>): Promise<T> {
  const { bundles, units, digest, self, isLocal } = request;
  const hasIt = bundles !== undefined && (await bundles.list()).includes(digest);
  if (isLocal) return hasIt ? question.here(bundles) : notHere(request);
  let failure: unknown = new NotFoundError(`no machine has the upload ${digest.slice(0, 12)}`);
  try {
    if (hasIt) return await question.here(bundles);
  } catch (error) {
    if (question.canRepeat?.() === false) throw error;
    failure = error;
  }
  const holders = machinesWithBundle((await units.cluster()).snapshot(), digest);
  const others = holders.filter(({ id }) => id !== self.machineId);
  return tryMachinesInOrder(request, others, question, failure);
}

/** The digest is shortened, because deployers may see the message as a unit's problem. */
function notHere({ self, digest }: BundleLookup): never {
  throw new NotFoundError(
    `machine ${self.machineId} does not have the upload ${digest.slice(0, 12)}`,
  );
}

function ownStore({ bundles, self }: BundleRequest): ServedBundles {
  if (bundles !== undefined) return bundles;
  throw new RequestError('no-keeper', `machine ${self.machineId} keeps no files`);
}

function readManifest({ exchange, digest }: BundleRequest, packed: Uint8Array): Promise<Manifest> {
  assertFits(packed.length);
  exchange.bodies.begin(exchange.res)(Math.min(packed.length, maxCountedBytes));
  return gunzipManifest(packed, digest);
}

function assertFits(length: number): void {
  if (length <= maxGzippedManifestBytes) return;
  const message = `the manifest has more than ${maxGzippedManifestBytes} bytes`;
  throw new RequestError('too-large', message);
}

const maxStreams = 4;

/**
 * Limits the file streams that this machine sends. A reader may be slow for hours, so workers have
 * a limit of their own and cannot block a replica, and one worker cannot block all the others.
 */
class FileStreams {
  readonly #toOthers = new StreamLimit(maxStreams, 'streams of files', 'busy');
  readonly #toWorkers = new StreamLimit(maxStreams, 'streams of files to workers', 'busy');
  readonly #byWorker = new Map<string, StreamLimit>();
  readonly #toDeployers = new StreamLimit(maxStreams / 2, 'streams of files to deployers', 'busy');

  /** Applies the lower limit for deployers, which also counts relayed streams. */
  admit({ role }: Caller, request: () => Promise<void>): Promise<void> {
    return role === 'deployer' ? this.#toDeployers.run(request) : request();
  }

  /** Runs a stream until it ends. @throws {RequestError} `busy` when a limit is reached */
  run({ role, name }: Caller, stream: () => Promise<void>): Promise<void> {
    if (role !== 'worker') return this.#toOthers.run(stream);
    const create = () => new StreamLimit(maxStreams - 1, 'streams of files to this worker', 'busy');
    return this.#byWorker.getOrInsertComputed(name, create).run(() => this.#toWorkers.run(stream));
  }
}
