import type { AgentRegistry } from '@muster/core/interfaces/agent-registry';
import { isActive } from '@muster/core/status/activity';
import {
  dnsClientsGoneAt,
  planClientDrains,
  stopsOrRestartsUnit,
  unknownDnsVisibility,
} from '../decide/drain.ts';
import type { DrainingCopy, ClientDrainPlan } from '../decide/drain.ts';
import type { TasksByReadiness } from '../decide/hold-back.ts';
import type { UnitFileReader, UnitInput, UnitTask } from '../decide/unit-task.ts';
import type { CheckpointCache } from './checkpoints.ts';
import { DrainSettingsCache, mayHaveRoutesOrProxy, mayNeedClientDrain } from './drain-settings.ts';
import type { DrainSettingsWithRoutes } from './drain-settings.ts';
import { ProxyUsagePoller } from './proxy-usage.ts';
import type { ProxyUsagePollerOptions } from './proxy-usage.ts';

export interface ClientDrainOptions extends ProxyUsagePollerOptions {
  readonly registry: Pick<AgentRegistry, 'snapshot'>;
}

type Drains = ReadonlyMap<string, DrainSettingsWithRoutes>;

interface RunningFiles {
  /** Returns the cached text of the file that the unit runs with, or null if it is not known. */
  textOf(input: UnitInput): string | null;
}

interface Pass {
  readonly inputs: readonly UnitInput[];
  /** The units that are active, and pass their check if they have one. */
  readonly serving: ReadonlySet<string>;
  readonly checkpoints: CheckpointCache;
  /** Reads unit files from etcd or, after a boot without etcd, from the cache on disk. */
  readonly texts: UnitFileReader;
}

/** A shutdown proceeds after this time if the agent completes no pass, as when systemd hangs. */
const firstPassMs = 10_000;

/**
 * Drains clients from units before they stop, as `planClientDrains` decides. It only writes `leavesUntil`
 * into checkpoints and delays tasks. `Publisher` then reports the unit as stopping, and the leader
 * removes its address from the cluster's names.
 */
export class ClientDrainController {
  /** The units whose drain has timed out while a proxy still had requests open to them. */
  cut: ClientDrainPlan['cut'] = new Set();
  readonly #options: ClientDrainOptions;
  readonly #running: RunningFiles;
  readonly #onChange: () => void;
  readonly #files: DrainSettingsCache;
  readonly #proxies: ProxyUsagePoller;
  /** The data of the last pass, or null before the first one. */
  #last: Pass | null = null;
  /** When the machine may shut down, in ms on the boot clock. Null if no shutdown is planned. */
  #downAt: number | null = null;
  /** Cancels the timer for the next drain deadline. Null if no unit is draining. */
  #timer: AbortController | null = null;
  /** Whether the last pass has changed a drain deadline in a checkpoint. */
  #hasRecorded = false;

  /** @param onChange - called when a pass is due */
  constructor(options: ClientDrainOptions, running: RunningFiles, onChange: () => void) {
    this.#options = options;
    this.#running = running;
    this.#onChange = onChange;
    this.#files = new DrainSettingsCache(options.log);
    this.#proxies = new ProxyUsagePoller(options, onChange);
  }

  /** Watches the address records until the returned function is called. */
  watch(): () => void {
    const unsubscribe = this.#options.addresses?.onChange(() => {
      if (!this.isIdle()) this.#onChange();
    });
    return () => {
      unsubscribe?.();
      this.#wakeAt([]);
      this.#proxies.follow(new Map());
    };
  }

  /** Returns whether no unit is draining, and the end of each earlier drain has been published. */
  isIdle(): boolean {
    return this.#timer === null && this.#downAt === null && !this.#hasRecorded;
  }

  /**
   * Starts to drain all units for a shutdown, until `staysUp` cancels that. Returns whether their
   * clients have left. The caller polls this until they have.
   */
  mayGoDown(): boolean {
    const now = this.#options.clock.monotonic();
    if (this.#downAt === null) {
      const last = this.#last;
      const mayWait = (input: UnitInput): boolean =>
        last?.serving.has(input.unit) === true
          ? this.#hasClients(input.unit, now) || this.#mayDrain(input)
          : isActive(input.loaded) && mayHaveRoutesOrProxy(this.#running.textOf(input) ?? '');
      this.#downAt = last === null || last.inputs.some(mayWait) ? now + firstPassMs : now;
      this.#onChange();
    }
    return now >= this.#downAt;
  }

  staysUp(): void {
    if (this.#downAt === null) return;
    this.#downAt = null;
    this.#onChange();
  }

  /** Moves the ready tasks that have to wait for clients to the waiting ones. */
  async sort(sorted: TasksByReadiness, pass: Pass): Promise<TasksByReadiness> {
    const goesDown = this.#downAt !== null;
    this.#last = pass;
    this.#options.addresses?.follow(pass.serving);
    this.#files.keepOnly(pass.inputs);
    const isEnding = goesDown || sorted.ready.some(stopsOrRestartsUnit);
    const drains: Drains = isEnding ? await this.#readDrains(sorted.ready, pass) : new Map();
    const plan = await this.#plan(sorted.ready, pass, { goesDown, drains });
    const { leaving, held, waitsEnd } = plan;
    this.cut = plan.cut;
    await this.#record(leaving, pass);
    this.#askProxies(leaving, drains);
    this.#wakeAt(waitsEnd);
    if (goesDown && this.#downAt !== null) this.#downAt = Math.max(0, ...waitsEnd);
    if (held.size === 0) return sorted;
    const isDraining = ({ unit, job }: UnitTask): boolean => job !== null && held.has(unit);
    return {
      ready: sorted.ready.filter((task) => !isDraining(task)),
      waiting: [...sorted.waiting, ...sorted.ready.filter(isDraining)],
      failed: sorted.failed,
    };
  }

  /**
   * Plans the drains. The watch of addresses may lag, as after an outage of etcd. So a copy skips
   * its drain for being the only one up only if the addresses are as new as the assignments.
   */
  async #plan(
    tasks: readonly UnitTask[],
    pass: Pass,
    { goesDown, drains }: { readonly goesDown: boolean; readonly drains: Drains },
  ): Promise<ClientDrainPlan> {
    const { addresses, registry, clock } = this.#options;
    const { inputs, serving } = pass;
    const bound = drains.size === 0 ? [] : inputs;
    await this.#files.read(bound, pass.texts);
    const bonds = bound.flatMap((input) => this.#files.bonds(input));
    const visibility = (unit: string) => addresses?.visibility(unit) ?? unknownDnsVisibility;
    const planWith = (doubted: readonly string[]): ClientDrainPlan => {
      const copies = new Map<string, DrainingCopy>();
      for (const [unit, drain] of drains) {
        const known = doubted.includes(unit) ? unknownDnsVisibility : visibility(unit);
        const proxies = drain.routes.length === 0 ? null : this.#proxies.usage(unit);
        copies.set(unit, { ...drain, proxies, isServing: serving.has(unit), ...known });
      }
      return planClientDrains(tasks, inputs, { now: clock.monotonic(), goesDown, copies, bonds });
    };
    const alone = [...drains.keys()].filter((unit) => !visibility(unit).isOtherUp);
    const cautious = planWith(alone);
    if (!alone.some((unit) => cautious.leaving.has(unit))) return cautious;
    // Plan again after this query, so that its duration does not shorten a drain that begins now.
    return planWith((await addresses?.isAsNewAs(registry.snapshot().revision)) ? [] : alone);
  }

  #askProxies(leaving: ClientDrainPlan['leaving'], drains: Drains): void {
    const now = this.#options.clock.monotonic();
    const waiting = [...drains].filter(
      ([unit, { routes }]) => routes.length > 0 && (leaving.get(unit) ?? now) > now,
    );
    this.#proxies.follow(new Map(waiting.map(([unit, { routes }]) => [unit, routes])));
  }

  /** Returns the drain settings of units that may have clients. It reads as few files as it can. */
  async #readDrains(tasks: readonly UnitTask[], { inputs, texts }: Pass): Promise<Drains> {
    const { addresses, clock } = this.#options;
    if (addresses === undefined) return new Map();
    const withDrain = tasks.filter(({ text = '' }) => mayNeedClientDrain(text));
    const getsDrain = new Set(withDrain.map(({ unit }) => unit));
    const used = inputs.filter(
      (input) =>
        input.checkpoint?.leavesUntil !== undefined ||
        this.#hasClients(input.unit, clock.monotonic()) ||
        (isActive(input.loaded) && (getsDrain.has(input.unit) || this.#mayDrain(input))),
    );
    await this.#files.read(used, texts);
    const drains = new Map<string, DrainSettingsWithRoutes>();
    for (const input of used) {
      const drain = this.#files.drain(input, this.#running.textOf(input));
      if (drain !== null) drains.set(input.unit, drain);
    }
    return drains;
  }

  /** Returns whether the unit's running file may require a drain, without reading from etcd. */
  #mayDrain(input: UnitInput): boolean {
    const { addresses } = this.#options;
    if (addresses === undefined) return false;
    const text = this.#running.textOf(input);
    if (text !== null) return mayNeedClientDrain(text);
    // A copy can lose its address while musterd is away, and still have open requests.
    return addresses.hasAddress(input.unit) || input.unit.endsWith('.service');
  }

  #hasClients(unit: string, now: number): boolean {
    const visibility = this.#options.addresses?.visibility(unit);
    if (visibility === undefined) return false;
    const isServing = this.#last?.serving.has(unit) === true;
    return dnsClientsGoneAt({ isServing, ...visibility }) > now;
  }

  async #record(leaving: ClientDrainPlan['leaving'], { inputs, checkpoints }: Pass): Promise<void> {
    this.#hasRecorded = false;
    for (const { unit } of inputs) {
      const checkpoint = checkpoints.get(unit);
      const leavesUntil = leaving.get(unit);
      if (checkpoint === null || checkpoint.leavesUntil === leavesUntil) continue;
      const { leavesUntil: _before, ...rest } = checkpoint;
      await checkpoints.keep(leavesUntil === undefined ? rest : { ...rest, leavesUntil });
      if (leavesUntil !== undefined)
        this.#options.log.info({ unit }, 'a unit waits for its clients to leave before it stops');
      this.#hasRecorded = true;
      this.#onChange();
    }
  }

  #wakeAt(times: readonly number[]): void {
    const { clock } = this.#options;
    this.#timer?.abort('replaced');
    this.#timer = times.length === 0 ? null : new AbortController();
    if (this.#timer === null) return;
    const { signal } = this.#timer;
    void clock.sleep(Math.ceil(Math.min(...times) - clock.monotonic()), signal).then(() => {
      if (!signal.aborted) this.#onChange();
    });
  }
}
