import { messageOf, quadletTypeIn } from '@muster/core';
import type { Clock } from '@muster/core';
import {
  FilesNoSpaceError,
  FilesUnavailableError,
  mayHaveTrees,
  needsHostsFile,
  placesOfTrees,
  treesNamedIn,
} from '@muster/core/files';
import type { Digest, Manifest, TreeSupply } from '@muster/core/files';
import { checkPlacement } from './check-placement.ts';
import { placeUnit } from './placed-unit.ts';
import type { FileOptions, PlacedUnit } from './placed-unit.ts';
import type { Attempt, Provider } from './provider.ts';

/** Each report of progress is a write to etcd. */
const reportEveryMs = 3_000;

/** Gets the trees of a unit, and points its text to them. */
export function fileProvider(options: FileOptions & { readonly clock: Clock }): Provider {
  const { trees, unitHost: host, clock } = options;
  return {
    expires: true,
    onChange: (listener) => trees?.onChange(listener),
    mayBeNeeded: mayHaveTrees,
    need: ({ unit }, { text, assignment }) => {
      if (treesNamedIn(text).length === 0) return null;
      return async (attempt) => {
        const placed = placeUnit(unit, text, options);
        const manifests = await fetchAll(placed.digests, attempt, { trees, clock });
        await checkPlacement(placed, manifests, host);
        if (needsHostsFile(placed.layout)) host?.provideHostsFile();
        // This runs again after a pull, when the text is that of the generated service.
        if (attempt.text !== text) return;
        // An assignment from before this boot has been carried out here before.
        const isOfThisBoot = (assignment?.at ?? 0) >= clock.now() - clock.monotonic();
        await readyForUse(unit, placed, assignment?.wasUp === true && isOfThisBoot, options);
        const isFinal = host !== undefined && quadletTypeIn(placed.file) === null;
        attempt.text = isFinal ? host.markAdapted(placed.text, attempt.hash) : placed.text;
        const isKept = async (digest: Digest): Promise<boolean> =>
          trees === undefined || (await host?.look(trees.pathOf(digest))) !== 'creatable';
        attempt.storedImage = placed.image && { ...placed.image, isKept };
      };
    },
    needForWritten: ({ unit }) => {
      const used = writtenTrees(unit, options);
      if (used.length === 0) return null;
      return async (attempt) => void (await fetchAll(new Map(used), attempt, { trees, clock }));
    },
  };
}

/** Returns the trees that the unit's file on this machine uses, with their places. */
function writtenTrees(unit: string, { trees, unitHost }: FileOptions): [string, Digest][] {
  const text = unitHost?.writtenText(unit) ?? '';
  // The file also names the trees of other architectures, and that of an image.
  return placesOfTrees(text).filter(
    ([, digest]) =>
      trees !== undefined && text.includes(trees.pathOf(digest).replaceAll('%', '%%')),
  );
}

/** @param wasUp - the unit has run before, so without a file here its clients have seen unknown files */
async function readyForUse(
  unit: string,
  { digests, file }: PlacedUnit,
  wasUp: boolean,
  options: FileOptions,
): Promise<void> {
  const { trees, unitHost } = options;
  if (trees === undefined) return;
  const before = new Map(writtenTrees(unit, options));
  for (const [place, digest] of digests) {
    const replaced = before.get(place) ?? null;
    if (replaced === digest) continue;
    if (replaced !== null || wasUp) await trees.touchChanged(digest, replaced);
    if (quadletTypeIn(file) === null) await unitHost?.allowPrograms?.(trees.pathOf(digest));
  }
}

/** Returns the manifests by the names of the sources. */
async function fetchAll(...call: Parameters<typeof fetchEach>): Promise<Map<string, Manifest>> {
  const manifests = await fetchEach(...call);
  // The first tree may have been lost during the fetch of a later one.
  return manifests.size > 1 ? fetchEach(...call) : manifests;
}

async function fetchEach(
  digests: ReadonlyMap<string, Digest>,
  { progress, signal }: Attempt,
  { trees, clock }: { readonly trees: TreeSupply | undefined; readonly clock: Clock },
): Promise<Map<string, Manifest>> {
  const manifests = new Map<string, Manifest>();
  let reportedAt = -Infinity;
  for (const [path, digest] of digests) {
    const report = (bytes: number, totalBytes: number): void => {
      const now = clock.monotonic();
      if (bytes >= totalBytes || now - reportedAt < reportEveryMs || manifests.has(path)) return;
      reportedAt = now;
      progress({ fetching: { path, bytes, totalBytes } });
    };
    try {
      if (trees !== undefined) manifests.set(path, await trees.provide(digest, report, signal));
    } catch (cause) {
      const Failure =
        cause instanceof FilesNoSpaceError ? FilesNoSpaceError : FilesUnavailableError;
      throw new Failure(`cannot fetch ${path}: ${messageOf(cause)}`);
    }
  }
  return manifests;
}
