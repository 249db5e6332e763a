import { Readable } from 'node:stream';
import { mergeEarlierAssets } from '@muster/core/files/assets';
import type { Manifest } from '@muster/core/files/manifest';
import { buildSelection } from '@muster/core/files/selection';
import type { BundleContentStream } from '@muster/core/interfaces/bundle-store';
import type { Digest } from '@muster/core/model/bundle';
import { messageOf } from '@muster/core/runtime/errors';
import { budgetBytesPerBundleEntry } from '../access/hourly-budgets.ts';
import type { ControlContext, ProjectByteBudget } from '../common/context.ts';
import { RequestError } from '../common/errors.ts';
import { tryMachinesInOrder } from './ask-machines.ts';
import { rankReplicasForUpload } from './holders.ts';
import { noBundleReplicaError, storeAndReplicateBundle } from './keep-bundle.ts';
import type { BundleUploadContext } from './keep-bundle.ts';

/** Describes a bundle that has a unit's own files, and the assets of its earlier versions. */
export interface AssetMerge {
  readonly own: Digest;
  /**
   * Each item names an earlier bundle, the folder in it, and that folder in the unit's own bundle.
   */
  readonly earlier: readonly { digest: Digest; from: string; to: string }[];
}

/** The digests of the bundles that were built, by `assetMergeKey`. */
export type MergedAssetBundles = ReadonlyMap<string, Digest>;

export function assetMergeKey(merge: AssetMerge): string {
  return JSON.stringify(merge);
}

/** Has a replica build each bundle from files that it already has, and waits for the replicas. */
export async function storeMergedAssets(
  context: ControlContext & BundleUploadContext,
  merges: readonly AssetMerge[],
  budget: ProjectByteBudget | undefined,
): Promise<MergedAssetBundles> {
  const { units, self, signal, deployerOf } = context;
  const merged = new Map<string, Digest>();
  for (const [key, merge] of new Map(merges.map((each) => [assetMergeKey(each), each]))) {
    const snapshot = (await units.cluster()).snapshot();
    const digest = await tryMachinesInOrder(
      context,
      rankReplicasForUpload(snapshot, merge.own, self.machineId),
      {
        here: (store) =>
          buildBundle(merge, budget, {
            read: async (each) => (await store.manifest(each)) ?? throwMissing(each),
            add: (manifest, files) =>
              storeAndReplicateBundle(context, store, { manifest, files, downloads: [] }),
          }),
        there: (client) =>
          buildBundle(merge, budget, {
            read: (each) => client.bundleManifest(each, signal),
            add: (manifest, files) => client.putBundle(manifest, files, { signal, deployerOf }),
          }),
      },
      noBundleReplicaError(snapshot),
    );
    merged.set(key, digest);
  }
  return merged;
}

interface BundleReplica {
  readonly read: (digest: Digest) => Promise<Manifest>;
  readonly add: (manifest: Manifest, files: BundleContentStream) => Promise<unknown>;
}

async function buildBundle(
  merge: AssetMerge,
  budget: ProjectByteBudget | undefined,
  replica: BundleReplica,
): Promise<Digest> {
  const own = await replica.read(merge.own);
  const earlier = [];
  for (const each of merge.earlier)
    earlier.push({ ...each, manifest: await replica.read(each.digest) });
  let manifest: Manifest;
  try {
    manifest = mergeEarlierAssets(own, earlier);
  } catch (cause) {
    const message = `an upload cannot take the assets of earlier versions, because ${messageOf(cause)}: name a smaller folder in Assets=`;
    throw new RequestError('refused', message, { cause });
  }
  const noFiles = { selection: buildSelection(manifest, () => false), chunks: Readable.from([]) };
  if (manifest === own) return own.digest;
  budget?.spend('files', manifest.entries.length * budgetBytesPerBundleEntry);
  await replica.add(manifest, noFiles);
  return manifest.digest;
}

function throwMissing(digest: Digest): never {
  const message = `the server lacks the upload ${digest.slice(0, 12)}, which Assets= needs: try again`;
  throw new RequestError('tree-missing', message);
}
