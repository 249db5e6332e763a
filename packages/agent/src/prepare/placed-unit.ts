import { join } from 'node:path';
import {
  sourcesWithDigests,
  sourcesForArchitecture,
  bundlesNamedIn,
} from '@muster/core/files/bundle-lines';
import { addBundleMounts } from '@muster/core/files/bundle-mounts';
import type { ImageInBundle } from '@muster/core/files/bundle-mounts';
import { FilesUnavailableError } from '@muster/core/files/errors';
import { mountLayoutOf, enclosingMount } from '@muster/core/files/mounts';
import type { MountLayout } from '@muster/core/files/mounts';
import { hasSpecifier, unitNameMakesPathUnsafe, pathExpander } from '@muster/core/files/paths';
import { fileSourceName } from '@muster/core/files/sources';
import type { BundleProvider, BundleMountHost } from '@muster/core/interfaces/bundle-store';
import type { Prober } from '@muster/core/interfaces/prober';
import type { Digest } from '@muster/core/model/bundle';
import { quadletTypeIn } from '@muster/core/quadlet/stored-text';
import { InvalidInputError, messageOf, MusterError } from '@muster/core/runtime/errors';
import { lastOption, parseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';

export interface BundleMountOptions {
  /** Without a bundle store, units with `Files=` are reported as failed and are not started. */
  readonly bundles?: BundleProvider | undefined;
  /** Without this, destinations are not checked, and the system's service manager is assumed. */
  readonly unitHost?: BundleMountHost | undefined;
  /** Learns of the mount points that systemd may create, so that they can be removed later. */
  readonly mountPoints?: { note(unit: string, paths: readonly string[]): Promise<void> };
}

/** A unit with `Files=`, with its paths resolved for this machine. */
export interface UnitWithLocalPaths {
  /** The unit file as it is stored in etcd. */
  readonly file: UnitFile;
  readonly layout: MountLayout;
  /**
   * The digest of each source's bundle for this architecture, by the source's name
   * (`fileSourceName`).
   */
  readonly digests: ReadonlyMap<string, Digest>;
  /** The unit's text, rewritten to use the paths in the local file store. */
  readonly text: string;
  readonly image: ImageInBundle | null;
}

/** Resolves a unit's `Files=` to local paths, without reading bundles. Errors are for the user. */
export function resolveUnitBundlePaths(
  unit: string,
  text: string,
  { bundles, unitHost }: BundleMountOptions,
): UnitWithLocalPaths {
  if (bundles === undefined)
    throw new FilesUnavailableError('this musterd cannot keep uploaded files');
  const file = parseUnitFile(text);
  const bound = sourcesWithDigests(file);
  if (bound === null)
    throw new InvalidInputError('its section [X-Files] does not fit its sources: submit it again');
  const sources = sourcesForArchitecture(bound, bundles.architecture);
  if (sources === null) throw new InvalidInputError(`it has no Files= for ${bundles.architecture}`);
  const digests = new Map(sources.map((source) => [fileSourceName(source), source.digest]));
  const layout = mountLayoutOf(file, pathExpander(unit, unitHost?.specifiers));
  assertPlainName(unit, layout);
  const placed = addBundleMounts(file, layout, {
    unit,
    bundleAt: (place) => {
      const digest = digests.get(place) ?? '';
      return { digest, path: plainPath(bundles.pathOf(digest)) };
    },
    isUserManager: unitHost?.isUserManager ?? false,
    isNoexec: sources.some(({ digest }) => unitHost?.isNoexec(bundles.pathOf(digest))),
    hostsFile: unitHost?.hostsFile ?? '/etc/hosts',
  });
  return { file, layout, digests, text: serializeUnitFile(placed.file), image: placed.image };
}

/** Returns the destinations whose mount points are on the machine's own file system. */
export function mountDestinationsOnHost({
  file,
  layout,
}: UnitWithLocalPaths): { readonly destination: string; readonly path: string }[] {
  const last = (option: string): string | null => lastOption(file, 'Service', option);
  if (quadletTypeIn(file) !== null || layout.root !== null || last('RootImage') !== null) return [];
  return layout.mounts.flatMap((mount) => {
    const { destination, target } = mount;
    const isOnHost = (enclosingMount(layout, mount)?.what ?? 'directory') === 'directory';
    const expanded = layout.expand((last('RootDirectory') ?? '') + target);
    if (destination === undefined || !isOnHost || hasSpecifier(expanded)) return [];
    return { destination, path: expanded.replaceAll('%%', '%') };
  });
}

/** Returns the sources and destinations of a unit's mounts, or none if they cannot be resolved. */
export function mountedPaths(
  unit: string,
  text: string,
  options: BundleMountOptions,
): { readonly sources: readonly string[]; readonly destinations: readonly string[] } {
  try {
    const placed = resolveUnitBundlePaths(unit, text, options);
    const sources = placed.layout.mounts.flatMap(({ what }) => {
      if (typeof what !== 'object') return [];
      const top = options.bundles?.pathOf(placed.digests.get(what.place) ?? '') ?? '';
      return join(top, what.inside.replaceAll('%%', '%'));
    });
    return { sources, destinations: mountDestinationsOnHost(placed).map(({ path }) => path) };
  } catch (error) {
    if (error instanceof MusterError) return { sources: [], destinations: [] };
    throw error;
  }
}

/** Refuses a unit name that would corrupt a path, since specifiers are expanded without quoting. */
function assertPlainName(unit: string, { mounts, paths }: MountLayout): void {
  const all = [...mounts.flatMap((each) => each.destination ?? []), ...paths.map((p) => p.path)];
  const spoiled = all.find((path) => unitNameMakesPathUnsafe(path, unit));
  if (spoiled === undefined) return;
  throw new InvalidInputError(
    `its name puts "..", white space or punctuation into ${spoiled}: choose another name`,
  );
}

/** Refuses a path with special characters, since the options that get it have no common quoting. */
function plainPath(path: string): string {
  if (!/[\s"'\\:,$*?[]/.test(path)) return path;
  throw new InvalidInputError(
    `a unit file cannot name ${path}: give musterd a state directory without spaces or punctuation`,
  );
}

/** Wraps a prober so that check commands see the `Files=` of the checked version. */
export function bundleAwareProber(prober: Prober, options: BundleMountOptions): Prober {
  const texts = new WeakMap<AbortSignal, { stored: string; placed: string }>();
  return {
    probe: async (request, signal) => {
      const { unit, text: stored, probe } = request;
      if (probe.type !== 'exec' || bundlesNamedIn(stored).length === 0)
        return prober.probe(request, signal);
      let known = texts.get(signal);
      try {
        if (known?.stored !== stored)
          known = { stored, placed: resolveUnitBundlePaths(unit, stored, options).text };
      } catch (error) {
        return { type: 'void', reason: messageOf(error) };
      }
      texts.set(signal, known);
      return prober.probe({ ...request, text: known.placed }, signal);
    },
  };
}
