import { bundleDigestsBySource, bundlesNamedIn } from '@muster/core/files/bundle-lines';
import { needsHostsFile } from '@muster/core/files/bundle-mounts';
import { mayHaveBundles } from '@muster/core/files/bundle-section';
import { FilesNoSpaceError, FilesUnavailableError } from '@muster/core/files/errors';
import type { Manifest } from '@muster/core/files/manifest';
import type { BundleProvider } from '@muster/core/interfaces/bundle-store';
import type { Digest } from '@muster/core/model/bundle';
import { quadletTypeIn } from '@muster/core/quadlet/stored-text';
import type { Clock } from '@muster/core/runtime/clock';
import { messageOf } from '@muster/core/runtime/errors';
import { checkFileMounts } from './check-file-mounts.ts';
import { mountDestinationsOnHost, resolveUnitBundlePaths } from './placed-unit.ts';
import type { UnitWithLocalPaths, BundleMountOptions } from './placed-unit.ts';
import type { PreparationAttempt, Provider } from './provider.ts';

/** The minimum interval between progress reports, each of which is a write to etcd. */
const reportEveryMs = 3_000;

/** Fetches the bundles of a unit's `Files=`, and rewrites its text to use their local paths. */
export function fileBundleProvider(
  options: BundleMountOptions & { readonly clock: Clock },
): Provider {
  const { bundles, unitHost: host, clock } = options;
  return {
    expires: true,
    onChange: (listener) => bundles?.onChange(listener),
    mayBeNeeded: mayHaveBundles,
    need: ({ unit }, { text, assignment }) => {
      if (bundlesNamedIn(text).length === 0) return null;
      return async (attempt) => {
        const placed = resolveUnitBundlePaths(unit, text, options);
        const manifests = await fetchAll(placed.digests, attempt, { bundles, clock });
        await checkFileMounts(placed, manifests, host);
        const destinations = mountDestinationsOnHost(placed).map(({ path }) => path);
        await options.mountPoints?.note(unit, destinations);
        if (needsHostsFile(placed.layout)) host?.provideHostsFile();
        // This step is repeated after an image pull. Then the text is already the generated
        // service.
        if (attempt.text !== text) return;
        // An assignment from before this boot was already carried out here, so its files are not
        // new.
        const isOfThisBoot = (assignment?.at ?? 0) >= clock.now() - clock.monotonic();
        await readyForUse(unit, placed, assignment?.wasUp === true && isOfThisBoot, options);
        const isFinal = host !== undefined && quadletTypeIn(placed.file) === null;
        attempt.text = isFinal ? host.markAdapted(placed.text, attempt.hash) : placed.text;
        const isKept = async (digest: Digest): Promise<boolean> =>
          bundles === undefined || (await host?.look(bundles.pathOf(digest))) !== 'creatable';
        attempt.storedImage = placed.image && { ...placed.image, isKept };
      };
    },
    needForWritten: ({ unit }) => {
      const used = writtenBundles(unit, options);
      if (used.length === 0) return null;
      return async (attempt) => {
        await fetchAll(new Map(used), attempt, { bundles, clock });
      };
    },
  };
}

/** Returns the bundles that the unit's file on disk uses, each with the name of its source. */
function writtenBundles(
  unit: string,
  { bundles, unitHost }: BundleMountOptions,
): [string, Digest][] {
  const text = unitHost?.writtenText(unit) ?? '';
  // Skip bundles that the file names but does not mount: those of other architectures or an image.
  return bundleDigestsBySource(text).filter(
    ([, digest]) =>
      bundles !== undefined && text.includes(bundles.pathOf(digest).replaceAll('%', '%%')),
  );
}

/**
 * Gives changed files a new modification time, and lets SELinux execute the programs in new
 * bundles.
 * @param wasUp - whether the unit has run before, so that clients may have cached other contents
 */
async function readyForUse(
  unit: string,
  { digests, file }: UnitWithLocalPaths,
  wasUp: boolean,
  options: BundleMountOptions,
): Promise<void> {
  const { bundles, unitHost } = options;
  if (bundles === undefined) return;
  const before = new Map(writtenBundles(unit, options));
  for (const [place, digest] of digests) {
    const replaced = before.get(place) ?? null;
    if (replaced === digest) continue;
    if (replaced !== null || wasUp) await bundles.touchChanged(digest, replaced);
    if (quadletTypeIn(file) === null) await unitHost?.allowPrograms?.(bundles.pathOf(digest));
  }
}

/** Fetches all bundles, and returns their manifests by the names of the sources. */
async function fetchAll(...call: Parameters<typeof fetchEach>): Promise<Map<string, Manifest>> {
  const manifests = await fetchEach(...call);
  // Check a second time, because the first bundle may have been lost while a later one was fetched.
  return manifests.size > 1 ? fetchEach(...call) : manifests;
}

async function fetchEach(
  digests: ReadonlyMap<string, Digest>,
  { progress, signal }: PreparationAttempt,
  { bundles, clock }: { readonly bundles: BundleProvider | undefined; readonly clock: Clock },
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
      if (bundles !== undefined) manifests.set(path, await bundles.provide(digest, report, signal));
    } catch (cause) {
      const Failure =
        cause instanceof FilesNoSpaceError ? FilesNoSpaceError : FilesUnavailableError;
      throw new Failure(`cannot fetch ${path}: ${messageOf(cause)}`);
    }
  }
  return manifests;
}
