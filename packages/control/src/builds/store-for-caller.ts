import type { BundleToStore } from '@muster/builds/run-build';
import { selectedFiles } from '@muster/core/files/selection';
import type { FileSelection } from '@muster/core/files/selection';
import type { BundleContentStream } from '@muster/core/interfaces/bundle-store';
import type { BuildCaller, BundleStoredBody } from '@muster/protocol/bodies';
import { budgetBytesPerBundleEntry } from '../access/hourly-budgets.ts';
import type { ControlContext } from '../common/context.ts';
import { RequestError } from '../common/errors.ts';
import { tryMachinesInOrder } from '../files/ask-machines.ts';
import type { BundleOperation } from '../files/ask-machines.ts';
import { rankReplicasForUpload } from '../files/holders.ts';
import {
  noBundleReplicaError,
  storeAndReplicateBundle,
  waitForAnyReplica,
} from '../files/keep-bundle.ts';
import { scopeDownloadKeysToProject } from '../files/render-bundles.ts';
import { budgetOfCaller } from './build-caller.ts';

/** A retry is needed only after a race with the removal of another bundle. */
const maxAttempts = 3;

/**
 * Stores a bundle as if the caller had uploaded it: with its prefix before the keys, within its
 * budget, and with a line in the audit log. The store verifies each file.
 * @param context - must be the very object that the handler was given
 */
export async function storeBundleForCaller(
  context: ControlContext,
  caller: BuildCaller,
  bundle: BundleToStore,
  signal: AbortSignal,
): Promise<BundleStoredBody> {
  const { digest, bytes, files } = bundle.manifest;
  for (let attempt = 1; ; attempt += 1) {
    try {
      const stored = await storeOnce(context, caller, bundle, signal);
      context.audit?.({
        by: caller.name,
        ...(caller.generation === null && { claimed: true }),
        role: caller.deployerOf === null ? 'admin' : 'deployer',
        ...(caller.deployerOf !== null && { project: caller.deployerOf }),
        from: 'builder',
        request: `PUT /v1/trees/${digest}`,
        bytes,
        files,
        status: 200,
      });
      return stored;
    } catch (error) {
      const isRace = error instanceof RequestError && error.code === 'tree-missing';
      if (!isRace || attempt === maxAttempts) throw error;
    }
  }
}

async function storeOnce(
  context: ControlContext,
  caller: BuildCaller,
  { manifest, pack, downloads: keys }: BundleToStore,
  signal: AbortSignal,
): Promise<BundleStoredBody> {
  const deployerOf = caller.deployerOf ?? undefined;
  const storing = { ...context, signal, deployerOf };
  const budget = budgetOfCaller(context, caller);
  const downloads = scopeDownloadKeysToProject(deployerOf, keys);
  const snapshot = await waitForAnyReplica(storing);
  const replicas = rankReplicasForUpload(snapshot, manifest.digest, context.self.machineId);

  // The files are selected by the replica that gets them, but only one replica gets any.
  let hasBegun = false;
  let failure: { readonly error: unknown } | undefined;
  const open = async (selection: FileSelection): Promise<BundleContentStream> => {
    hasBegun = true;
    try {
      const files = selectedFiles(manifest, selection);
      const sent = files.reduce((sum, { size }) => sum + size, 0);
      budget?.spend('etcd', downloads.join().length);
      budget?.spend('files', sent + manifest.entries.length * budgetBytesPerBundleEntry);
      return { selection, chunks: await pack(files) };
    } catch (error) {
      failure = { error };
      throw error;
    }
  };
  const operation: BundleOperation<BundleStoredBody> = {
    here: async (store) => {
      const files = await open(await store.missing(manifest));
      return storeAndReplicateBundle(storing, store, { manifest, files, downloads });
    },
    there: async (client) => {
      const files = await open(await client.missingFiles(manifest, signal));
      return client.putBundle(manifest, files, { downloads, deployerOf, signal });
    },
    canRepeat: () => !hasBegun,
  };
  return tryMachinesInOrder(storing, replicas, operation, noBundleReplicaError(null)).catch(
    (error: unknown) => {
      // A spent budget is not the fault of the other machine.
      throw failure === undefined ? error : failure.error;
    },
  );
}
