import { isDeepStrictEqual } from 'node:util';
import type {
  ProxyConfigUpdater,
  LocalProxyUnitState,
  ProxyStart,
} from '@muster/agent/prepare/proxy';
import type { LocalTraffic } from '@muster/core/model/traffic';
import { messageOf } from '@muster/core/runtime/errors';
import { withTimeout } from '@muster/core/runtime/timeout';
import { SharedProxyState } from './proxy-state.ts';
import type { ProxyDependencies } from './proxy-state.ts';
import { ProxyReporter } from './reporter.ts';
import { HaproxyReloader } from './reload-controller.ts';
import { BackendController } from './backend-controller.ts';
import { TrafficMeter } from './traffic-meter.ts';

interface Loops {
  readonly state: SharedProxyState;
  readonly tables: BackendController;
  readonly structure: HaproxyReloader;
  readonly traffic: TrafficMeter;
}

/** How long a start of the proxy waits for etcd's records before it uses the stored file. */
const provideMs = 20_000;
const pollMs = 50;
const retryMs = 2_000;

/**
 * Runs the proxy's control loops while this machine has the proxy's unit, and then removes its
 * files and records. On other machines it checks once for leftovers of an earlier musterd, and then
 * idles.
 */
export class ProxyController implements ProxyConfigUpdater {
  readonly #parts: ProxyDependencies;
  #leftoverCheck: Promise<void> | null = null;
  #isWanted = false;
  #unit: LocalProxyUnitState | null = null;
  #loops: Loops | null = null;
  #problem: string | null = null;
  #wake: (() => void) | null = null;

  constructor(parts: ProxyDependencies) {
    this.#parts = parts;
  }

  /** Null on a machine without the proxy. */
  get traffic(): LocalTraffic | null {
    return this.#loops?.traffic ?? null;
  }

  async isPresent(): Promise<boolean> {
    await (this.#leftoverCheck ??= this.#findLeftovers());
    return this.#isWanted;
  }

  setUnit(unit: LocalProxyUnitState | null): void {
    if (unit !== null && isDeepStrictEqual(unit, this.#unit)) return;
    this.#unit = unit;
    this.#isWanted = unit !== null;
    this.#wake?.();
    if (this.#loops === null) return;
    this.#loops.state.setUnit(unit);
    this.#loops.tables.loop.kick();
    this.#loops.structure.loop.kick();
  }

  async provide({ isOffline, trustedProxies }: ProxyStart, signal: AbortSignal): Promise<void> {
    const { clock } = this.#parts;
    const deadline = clock.monotonic() + provideMs;
    const until = async (isDone: () => boolean): Promise<void> => {
      while (!isDone() && !signal.aborted && clock.monotonic() < deadline)
        await clock.sleep(pollMs, signal);
    };
    this.#isWanted = true;
    this.#wake?.();
    await until(() => this.#loops !== null);
    if (this.#loops === null)
      throw new Error(this.#problem ?? 'the files of the proxy are not read yet');
    const { state, tables, structure } = this.#loops;
    state.trustedProxies = trustedProxies;
    const isReviewed = structure.review();
    const isUsable = (): boolean => state.stored.trial === null && !tables.isStale();
    await until(() => (isOffline || isReviewed() || state.records() === 'held') && isUsable());
    signal.throwIfAborted();
    if (!isUsable() || !(state.hasStructure || isReviewed()))
      throw new Error(
        state.problem ?? 'the proxy has no file yet, because the routes are not read from etcd',
      );
    // Rewrite the file, because it may have been deleted, or may bind IPv6 on a machine that has
    // lost it. If the disk is full, the proxy starts with the old file.
    await state
      .save()
      .catch((err: unknown) => this.#parts.log.warn({ err }, 'the proxy starts with its old file'));
    await tables.list(signal);
  }

  /** Runs until the signal aborts, which leaves HAProxy and its files in place. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#parts;
    signal.addEventListener('abort', () => this.#wake?.(), { once: true });
    let hasLeftovers = await this.isPresent();
    while (!signal.aborted) {
      if (!hasLeftovers) await this.#until(() => this.#isWanted || signal.aborted);
      if (signal.aborted) return;
      try {
        hasLeftovers = true;
        if (this.#isWanted) await this.#keep(signal);
        if (!this.#isWanted) hasLeftovers = !(await this.#remove(signal));
      } catch (err) {
        if (this.#problem !== messageOf(err))
          log.warn({ err }, 'cannot look after the proxy, will try again');
        this.#problem = messageOf(err);
        await clock.sleep(retryMs, signal);
      }
    }
  }

  async #findLeftovers(): Promise<void> {
    const { host } = this.#parts;
    const find = async (): Promise<boolean> =>
      (await host.load()) !== null ||
      (await host.certificates()).size > 0 ||
      (await host.inspect()) !== null;
    if (await find().catch(() => true)) this.#isWanted = true;
  }

  async #until(isDone: () => boolean): Promise<void> {
    while (!isDone()) await new Promise<void>((wake) => (this.#wake = wake));
  }

  async #keep(signal: AbortSignal): Promise<void> {
    const parts = this.#parts;
    const { agent, addresses, credentials, proxy } = parts.registry;
    const state = new SharedProxyState(parts, await parts.host.load());
    state.running = await parts.host.inspect().catch(() => null);
    state.setUnit(this.#unit);
    const reporter = new ProxyReporter(parts, state);
    const traffic = new TrafficMeter(parts, state);
    const tables: BackendController = new BackendController(parts, state, reporter, () => {
      structure.loop.kick();
      traffic.loop.kick();
    });
    const structure = new HaproxyReloader(parts, state, tables);
    const unsubscribe = [
      ...[agent, addresses, proxy.routes].map((each) => each.onChange(() => tables.loop.kick())),
      ...[credentials, proxy.routes, proxy.acme].map((each) =>
        each.onChange(() => structure.loop.kick()),
      ),
    ];
    const end = new AbortController();
    const work = Promise.all([tables, structure, traffic].map(({ loop }) => loop.run(end.signal)));
    this.#loops = { state, tables, structure, traffic };
    await this.#until(() => !this.#isWanted || signal.aborted);
    this.#loops = null;
    end.abort();
    for (const undo of unsubscribe) undo();
    await work;
    await withTimeout(reporter.close(), provideMs, parts.clock, signal);
  }

  /** Deletes the proxy's etcd records, and then its files. Returns whether etcd has responded. */
  async #remove(signal: AbortSignal): Promise<boolean> {
    const { host, registry, clock } = this.#parts;
    const removed = registry.proxy.publish(null, new Map()).then(() => true);
    try {
      return (await withTimeout(removed, provideMs, clock, signal)) === true;
    } finally {
      await host.removeAll();
    }
  }
}
