import { stat, statfs } from 'node:fs/promises';
import type { LocalDisk } from '@muster/control/common/context';
import { withTimeout } from '@muster/core/runtime/timeout';
import { formatBytes } from '@muster/core/text/quantities';
import type { MachineCaches } from '@muster/provision/caches/machine-caches';
import type { BundleService } from '@muster/provision/files/create-bundle-service';
import { bundleStoreDirectory } from '@muster/provision/files/store-files';
import type { DaemonContext } from './daemon-context.ts';
import { measureDiskParts } from './disk-parts.ts';
import type { DiskPart, DiskPartSources, DiskUsage } from './disk-parts.ts';
import { diskUsageOf, statsOrNull } from './disk-usage.ts';

const etcdWaitMs = 3000;

const kindNames: Readonly<Record<DiskPart['kind'], string>> = {
  revisions: 'the files of revisions',
  cache: 'caches',
  data: "units' data",
  copy: "unused copies of units' data",
  images: 'images',
  backups: 'local backups',
  undo: 'the rollback of an update',
  journal: 'the journal',
};

/** Measures and frees this machine's disk for `musterctl disk`. */
export class MachineDisk implements LocalDisk {
  /** The agent is created later, and then sets this. */
  unitData: () => DiskPartSources['unitData'] = () => new Map();
  readonly #context: DaemonContext;
  readonly #caches: MachineCaches;
  readonly #files: BundleService;
  #measuring: Promise<DiskUsage> | null = null;
  #measuredAt = -Infinity;
  #largest: string | undefined;

  constructor(context: DaemonContext, caches: MachineCaches, files: BundleService) {
    this.#context = context;
    this.#caches = caches;
    this.#files = files;
  }

  /** Concurrent calls share one measurement. */
  measure(): Promise<DiskUsage> {
    this.#measuring ??= this.#measure().finally(() => {
      this.#measuring = null;
      this.#measuredAt = this.#context.clock.monotonic();
    });
    return this.#measuring;
  }

  async free() {
    const store = bundleStoreDirectory(this.#context.config.state);
    const cacheBytes = await this.#caches.free();
    const before = await bytesUnder(store);
    await this.#files.bundles.removeUnneeded();
    const bundleBytes = Math.max(0, before - (await bytesUnder(store)));

    // The next measurement must not be one that has begun before.
    await this.#measuring?.catch(() => null);
    this.#measuredAt = -Infinity;
    return { cacheBytes, bundleBytes };
  }

  async describeLargestPart({ maxAgeMs, waitMs }: { maxAgeMs: number; waitMs: number }) {
    const { clock, log } = this.#context;
    if (clock.monotonic() - this.#measuredAt >= maxAgeMs) {
      this.#largest = undefined;
      const measured = this.measure().catch((err: unknown) => {
        log.warn({ err }, 'cannot measure what uses the disk');
      });
      await withTimeout(measured, waitMs, clock);
    }
    return this.#largest;
  }

  async #measure(): Promise<DiskUsage> {
    const { config, running, registry, clock } = this.#context;
    const view = await withTimeout(registry.units.cluster(), etcdWaitMs, clock).catch(() => null);
    const measured = await measureDiskParts({
      machine: running.machine.id,
      state: config.state,
      isSystem: config.agent.manager === 'system',
      snapshot: view?.snapshot() ?? null,
      caches: this.#caches,
      unitData: this.unitData(),
    });

    const { dev } = await stat(config.state);
    const parts: DiskPart[] = [];
    for (const part of measured.toSorted((a, b) => (b.bytes ?? -1) - (a.bytes ?? -1))) {
      const device = (await statsOrNull(part.path).catch(() => null))?.dev ?? dev;
      parts.push(device === dev ? part : { ...part, isOnOtherDisk: true });
    }

    const { blocks, bfree, bavail, bsize } = await statfs(config.state);
    this.#largest = describeLargestKind(parts, (blocks - bfree) * bsize);
    return {
      path: config.state,
      totalBytes: blocks * bsize,
      freeBytes: bavail * bsize,
      reserveBytes: running.machine.capacity.reserved?.diskBytes ?? 0,
      parts,
    };
  }
}

/** The slash lets du enter a directory that root has made a link. A missing one is empty. */
async function bytesUnder(directory: string): Promise<number> {
  const [bytes = 0] = (await diskUsageOf([`${directory}/`])).values();
  return bytes;
}

/** Names no project or unit, because the deployers of other projects read the result. */
export function describeLargestKind(
  parts: readonly DiskPart[],
  usedBytes: number,
): string | undefined {
  const here = parts.filter(({ isOnOtherDisk }) => isOnOtherDisk !== true);
  const sums = [...Map.groupBy(here, ({ kind }) => kind)].map(([kind, all]) => ({
    kind,
    bytes: all.reduce((sum, { bytes }) => sum + (bytes ?? 0), 0),
  }));
  const [largest] = sums.sort((a, b) => b.bytes - a.bytes);
  if (largest === undefined || largest.bytes === 0) return undefined;

  const share = `${formatBytes(largest.bytes)} of the ${formatBytes(usedBytes)} in use`;
  return `The largest part that muster has measured is ${kindNames[largest.kind]}, with ${share}.`;
}
