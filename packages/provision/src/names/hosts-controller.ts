import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { hostsFileLines } from '@muster/core/names/hosts-lines';
import { MusterError, StoreUnavailableError } from '@muster/core/runtime/errors';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import type { ComponentContext, MachineRecordUpdater } from '@muster/host/config/running-config';
import { InotifyWatches } from '@muster/host/runtime/inotify-watches';
import { recordFile } from '@muster/host/state-files/state-file';
import type { StateFile } from '@muster/host/state-files/state-file';
import { isStoreCurrent, onStoreCurrentChange } from '@muster/registry/current-store';
import type { Registry } from '@muster/registry/registry';
import type { Metrics } from '@muster/telemetry/metrics';
import { HostsFile } from './hosts-file.ts';
import { podmanRunDirectory, bundleRootHostsPath, updateHostsFiles } from './write-names.ts';

interface HostsControllerOptions extends ClockAndLog {
  /** Returns the path of the hosts file, or null if `machine.hosts` is `off`. */
  readonly path: () => string | null;
  /** The directory below which podman keeps its containers' hosts files. Null to skip them. */
  readonly run: string | null;
  readonly rootHosts?: string;
  readonly stateDirectory: string;
  /** @throws {MusterError} while the names of the cluster are not known */
  readonly lines: () => readonly string[];
  /** Called when a problem begins, changes, or ends (null). */
  readonly onProblem: (problem: string | null) => void;
}

/** The delay after another program has changed a hosts file, which lets it finish writing. */
const settleMs = 200;
/** Changes of names within this time are written together. */
const restMs = 100;
const pollMs = 1_000;
const retryMs = 10_000;
/** Replaced hosts files are closed after this long without activity. */
const releaseMs = 30_000;
const idleMs = 24 * 3_600_000;

/**
 * Keeps the names of the cluster in this machine's hosts files. While etcd cannot provide them, it
 * keeps the last known names, or those found in the file. They stay when musterd stops. cloud-init
 * may write the hosts file anew at each boot, so `names.json` has a copy.
 */
export class HostsFileController {
  readonly #options: HostsControllerOptions;
  readonly #loop: ReconcileLoop;
  readonly #copy: StateFile<{ readonly lines: readonly string[] }>;
  #copiedLines: readonly string[] | null = null;
  #file: HostsFile | null = null;
  #lines: readonly string[] | null = null;
  #watches: InotifyWatches | null = null;
  #isSettling = false;
  #activeAt = 0;
  #problem: string | null = null;

  constructor(options: HostsControllerOptions) {
    this.#options = options;
    this.#copy = recordFile(join(options.stateDirectory, 'names.json'), (f) => ({
      lines: f.listOfTexts('lines'),
    }));
    this.#loop = new ReconcileLoop({
      clock: options.clock,
      pass: (signal) => this.#pass(signal),
      resyncMs: idleMs,
      restMs: () => restMs,
      onFailure: (err) => options.log.warn({ err }, 'cannot update the hosts file'),
    });
  }

  /** Has to be called when `path` or `lines` may return something else. */
  changed(): void {
    this.#loop.kick();
  }

  /** Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    await this.#loop.run(signal);
    this.#watches?.close();
    await this.#file?.release();
  }

  async #pass(signal: AbortSignal): Promise<void> {
    const { clock, run, rootHosts } = this.#options;
    const file = await this.#configuredFile();
    const lines = file === null ? null : await this.#wantedLines(file);
    const before = this.#watches;
    const watches = new InotifyWatches(() => void this.#settle(signal));
    this.#watches = watches;
    const watch = lines?.length === 0 && file?.needsRelease !== true ? undefined : watches.add;
    const isWanted = file !== null && lines !== null;
    const problem = isWanted
      ? await updateHostsFiles({ file, run, rootHosts }, lines, watch)
      : null;
    before?.close();
    this.#report(problem);
    this.#loop.setResync(this.#pauseMs());
    this.#activeAt = clock.monotonic();
    if (lines !== null) await this.#saveCopy(lines);
  }

  /** A failure is only logged, because the loop's backoff would hold up the next change of names. */
  async #saveCopy(lines: readonly string[]): Promise<void> {
    if (isDeepStrictEqual(lines, this.#copiedLines)) return;
    try {
      await this.#copy.save({ lines });
      this.#copiedLines = lines;
    } catch (err) {
      this.#options.log.warn({ err }, 'cannot save the names for a boot without etcd');
    }
  }

  #pauseMs(): number {
    if (this.#watches?.isComplete === false) return pollMs;
    if (this.#problem !== null) return retryMs;
    return this.#file?.needsRelease === true ? releaseMs + pollMs : idleMs;
  }

  /**
   * Returns the configured hosts file. If the path has changed, the old file's lines are removed.
   */
  async #configuredFile(): Promise<HostsFile | null> {
    const { clock, log, run, rootHosts } = this.#options;
    const path = this.#options.path();
    const file = this.#file;
    if (clock.monotonic() - this.#activeAt >= releaseMs) await file?.release();
    if (path === file?.path) return file;
    if (file !== null) {
      const copies = path === null ? { run, rootHosts } : { run: null };
      const problem = await updateHostsFiles({ file, ...copies }, []);
      if (problem !== null) log.warn({ problem }, 'names stay in the former hosts file');
      await file.release();
    }
    this.#file = path === null ? null : new HostsFile(path);
    return this.#file;
  }

  async #wantedLines(file: HostsFile): Promise<readonly string[] | null> {
    try {
      this.#lines = this.#options.lines();
    } catch (error) {
      if (!(error instanceof MusterError)) throw error;
      const found = this.#lines ?? (await this.#linesFromDisk(file));
      if (found.length > 0) this.#lines = found;
    }
    return this.#lines;
  }

  async #linesFromDisk(file: HostsFile): Promise<readonly string[]> {
    const lines = await file.lines();
    return lines.length > 0 ? lines : ((await this.#copy.loadOr(() => null))?.lines ?? []);
  }

  async #settle(signal: AbortSignal): Promise<void> {
    if (this.#isSettling) return;
    this.#isSettling = true;
    this.#activeAt = this.#options.clock.monotonic();
    await this.#options.clock.sleep(settleMs, signal);
    this.#isSettling = false;
    this.#loop.kick();
  }

  #report(problem: string | null): void {
    const { log, onProblem } = this.#options;
    if (problem === this.#problem) return;
    this.#problem = problem;
    if (problem === null) log.info({}, 'the problem with the hosts file is over');
    else log.warn({ problem }, 'names are not updated; machine.hosts names another file, or off');
    onProblem(problem);
  }
}

/** Creates the controller that writes the names of the cluster's units to the hosts files. */
export function createHostsFileController(
  context: ComponentContext & { readonly registry: Registry; readonly metrics: Metrics },
  updateMachine: MachineRecordUpdater,
): HostsFileController {
  const { config, running, registry, metrics, clock, log } = context;
  const controller = new HostsFileController({
    path: () => running.config.machine.hosts,
    run: podmanRunDirectory(config),
    rootHosts: bundleRootHostsPath(config),
    stateDirectory: config.state,
    lines: () => {
      // During the hold after a restore, etcd has the backup's addresses. The hosts files are newer.
      if (!isStoreCurrent(registry))
        throw new StoreUnavailableError('the names of the cluster are not known yet');
      return hostsFileLines(registry.addresses.snapshot().records.values(), running.machine.id);
    },
    onProblem: (problem) => {
      metrics.setHostsProblem(problem !== null);
      updateMachine({ hostsProblem: problem ?? undefined });
    },
    clock,
    log: log.child({ component: 'names' }),
  });
  registry.addresses.onChange(() => controller.changed());
  onStoreCurrentChange(registry, () => controller.changed());
  return controller;
}
