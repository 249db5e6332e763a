import type { ClusterSnapshot, ClusterView } from '@muster/core/interfaces/cluster-view';
import type { NumberMapStore } from '@muster/core/interfaces/unit-ports';
import { neededImages } from '@muster/core/quadlet/images';
import { isRestorePending } from '@muster/core/recovery/restore';
import { isClockTrusted } from '@muster/core/runtime/clock';
import { Mutex } from '@muster/core/runtime/concurrency';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { runPeriodically } from '@muster/core/runtime/periodic';
import { tryParseUnitFile } from '@muster/core/unit-file/parser';
import type { RunPodman } from './inspect-container.ts';

export interface PulledImagesOptions extends ClockAndLog {
  /** Maps `ID NAME` of each pulled image to the time since which it is unused, or to 0. */
  readonly store: NumberMapStore;
  readonly openView: () => Promise<Pick<ClusterView, 'snapshot' | 'silentSince' | 'close'>>;
}

const firstPassMs = 60_000;
const passEveryMs = 6 * 3600_000;
/** An unused image stays this long, so that a destroyed unit can come back without a registry. */
const graceMs = 24 * 3600_000;

/**
 * Records the images that musterd has brought to this machine, and removes those that no stored
 * unit file names any more. If a record is lost, its image stays.
 */
export class PulledImages {
  readonly #options: PulledImagesOptions;
  readonly #podman: RunPodman;
  readonly #turns = new Mutex();

  constructor(options: PulledImagesOptions, podman: RunPodman) {
    this.#options = options;
    this.#podman = podman;
  }

  /**
   * Runs a pull, and records its image unless the machine had that before, under any name.
   * @param pull - returns the image's name if that is not `source`
   */
  async track(source: string, pull: () => Promise<string | void>): Promise<void> {
    const { store, log } = this.#options;
    const before = await this.#ids().catch(() => null);
    const name = (await pull()) ?? source;
    const record = async (): Promise<void> => {
      const [id, images] = [await this.#inspect(name, '{{.Id}}'), await store.load()];
      const isKnown = images.keys().some((key) => key.startsWith(`${id} `));
      if (isKnown || before?.includes(id) === false)
        await store.save(new Map(images).set(`${id} ${name}`, 0));
    };
    await this.#turns.run(record).catch((err: unknown) => {
      log.warn({ err, image: name }, 'cannot record a pulled image, so it will not be removed');
    });
  }

  /** Removes unused images from time to time, until the signal aborts. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#options;
    const period = { clock, everyMs: passEveryMs, firstAfterMs: firstPassMs, signal };
    await runPeriodically(period, async () => {
      await this.#turns
        .run(() => this.#removeUnused(graceMs))
        .catch((err: unknown) => log.warn({ err }, 'cannot remove unused images now'));
    });
  }

  /** Removes the unused images without their grace period. */
  removeUnusedNow(): Promise<void> {
    return this.#turns.run(() => this.#removeUnused(0));
  }

  async #removeUnused(unusedMs: number): Promise<void> {
    const { store, clock } = this.#options;
    const images = await store.load();
    const isNamed = images.size === 0 ? null : await this.#readNames();
    if (isNamed === null) return;
    const present = await this.#ids();
    const [kept, now] = [new Map<string, number>(), Math.round(clock.now())];
    if (unusedMs > 0 && !isClockTrusted(clock)) return;
    for (const [key, since] of images) {
      const [id = '', name = ''] = key.split(' ');
      if (!present.includes(id)) continue;
      // `Pull=newer` moves a name to a new image, and leaves the old one without any.
      const hasNoName =
        !name.includes('@') && (await this.#inspect(id, '{{len .RepoTags}}')) === '0';
      const isUsed = isNamed(id.slice(0, 12)) || (isNamed(name) && !hasNoName);
      const isDue = !isUsed && Math.max(0, now - (since || now)) >= unusedMs;
      if (!isDue || !(await this.#remove(hasNoName ? id : name, id)))
        kept.set(key, isUsed ? 0 : since || now);
    }
    await store.save(kept);
  }

  /** Returns false if podman refuses, as it does for an image that a container uses. */
  async #remove(reference: string, id: string): Promise<boolean> {
    const { log } = this.#options;
    try {
      // Someone else may have given the name to another image.
      if ((await this.#inspect(reference, '{{.Id}}')) !== id) return true;
      await this.#podman('image', 'rm', '--no-prune', '--', reference);
      log.info({ image: reference }, 'removed an image that no unit names');
      return true;
    } catch (err) {
      log.debug({ err, image: reference }, 'cannot remove an image now');
      return false;
    }
  }

  /** Returns null while the stored unit files may be incomplete or stale. */
  async #readNames(): Promise<((image: string) => boolean) | null> {
    const view = await this.#options.openView();
    try {
      const snapshot = view.snapshot();
      const isComplete = snapshot.corrupt.length === 0 && !isRestorePending(snapshot.restore);
      return isComplete && view.silentSince() === null ? imageNameFinder(snapshot) : null;
    } finally {
      await view.close();
    }
  }

  async #ids(): Promise<string[]> {
    const listed = await this.#podman('image', 'list', '--all', '--quiet', '--no-trunc');
    return listed.replaceAll('sha256:', '').split('\n');
  }

  async #inspect(image: string, format: string): Promise<string> {
    return (await this.#podman('image', 'inspect', `--format=${format}`, '--', image)).trim();
  }
}

/**
 * Returns whether a file of a unit or of a kept revision mentions an image. It errs towards yes: it
 * ignores the registry, since short names omit it, and searches all lines, as for `podman run`.
 */
function imageNameFinder(snapshot: ClusterSnapshot): (image: string) => boolean {
  const texts = [...snapshot.files.values()];
  const revisions = [...snapshot.projectRevisions.values()].flatMap((all) => [...all.values()]);
  for (const [unit, { hash }] of [snapshot, ...revisions].flatMap(({ units }) => [...units])) {
    const text = snapshot.files.get(hash) ?? '';
    const file = /^(?:Image=.*%|PinnedImage=)/m.test(text) ? tryParseUnitFile(text) : null;
    if (file !== null) texts.push(...neededImages(file, unit).map(({ source }) => source));
  }
  return (image) => {
    const short = image.slice(image.lastIndexOf('/') + 1).replace(/:latest$/, '');
    const end = /^[0-9a-f]{12}$/.test(short) ? '' : '(?::latest)?(?![\\w.:@-])';
    const pattern = new RegExp(`(?<![\\w.-])${RegExp.escape(short)}${end}`);
    return texts.some((text) => pattern.test(text));
  };
}
