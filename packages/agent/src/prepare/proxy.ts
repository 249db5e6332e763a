import type { AgentRegistry } from '@muster/core/interfaces/agent-registry';
import type { TrustedProxies } from '@muster/core/model/route';
import type { Log } from '@muster/core/runtime/log';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { isRunningOrChanging } from '../decide/predicates.ts';
import type { UnitFileReader, UnitInput } from '../decide/unit-task.ts';
import type { Provider } from './provider.ts';

/** The state of this machine's unit with `Proxy=`. */
export interface LocalProxyUnitState {
  readonly isLaunched: boolean;
  readonly hasProcesses: boolean;
  /** Whether the proxy is draining, so that load balancers have to stop using it. */
  readonly isLeaving: boolean;
  readonly trustedProxies?: TrustedProxies | undefined;
}

/** Describes an imminent start of the proxy. `trustedProxies` comes from the file that starts. */
export interface ProxyStart extends Pick<LocalProxyUnitState, 'trustedProxies'> {
  readonly isOffline: boolean;
}

/** The part of musterd that keeps this machine's proxy current. */
export interface ProxyConfigUpdater {
  run(signal: AbortSignal): Promise<void>;
  /** Returns whether the machine has a proxy, or files of one. */
  isPresent(): Promise<boolean>;
  /** Passes the state of the proxy's unit, or null if the machine no longer has one. */
  setUnit(unit: LocalProxyUnitState | null): void;
  /** Resolves when the proxy can start. The message of an error is for the user. */
  provide(start: ProxyStart, signal: AbortSignal): Promise<void>;
}

export interface ProxyProviderOptions {
  readonly registry: Pick<AgentRegistry, 'unitFiles' | 'snapshot'>;
  readonly keptFiles?: { textOf(hash: string): string | undefined } | undefined;
  readonly log: Log;
}

/** Has the proxy's files written before it starts, and tells `proxy` the state of its unit. */
export function proxyProvider(proxy: ProxyConfigUpdater, options: ProxyProviderOptions): Provider {
  const finder = new UnitFinder(proxy, options);
  return {
    controller: {
      run: (signal) => proxy.run(signal),
      setUnits: (units) => finder.setUnits(units, null),
      setOfflineUnits: (units, files) => finder.setUnits(units, files),
    },
    mayBeNeeded: mayBeProxy,
    need: ({ unit }, { text }) => {
      const settings = proxySettingsOf(unit, text);
      if (settings === null) return null;
      return ({ signal }) => proxy.provide({ isOffline: !finder.hasUnits, ...settings }, signal);
    },
  };
}

function mayBeProxy(text: string): boolean {
  return text.includes('\nProxy=');
}

type ProxySettings = Pick<LocalProxyUnitState, 'trustedProxies'>;

/** Returns null if the unit is not the proxy. */
function proxySettingsOf(unit: string, text: string): ProxySettings | null {
  if (!mayBeProxy(text)) return null;
  const { proxy, trustedProxies } = unitFactsOf(unit, text).routing;
  return proxy === undefined ? null : { trustedProxies };
}

function hashesOf({ assignment, checkpoint }: UnitInput): string[] {
  return [assignment?.hash ?? '', checkpoint?.hash ?? ''].filter((hash) => hash !== '');
}

/** Finds the proxy among this machine's units. On a machine without a proxy it reads no files. */
class UnitFinder {
  readonly #proxy: ProxyConfigUpdater;
  readonly #options: ProxyProviderOptions;
  /** The proxy's settings in each unit file, by its hash. Null for a file without `Proxy=`. */
  readonly #settings = new Map<string, ProxySettings | null>();
  #units: readonly UnitInput[] | null = null;
  /** Reads the cached files after a boot without etcd. Null if the units come from etcd. */
  #offlineFiles: UnitFileReader | null = null;
  #isReading = false;

  constructor(proxy: ProxyConfigUpdater, options: ProxyProviderOptions) {
    this.#proxy = proxy;
    this.#options = options;
  }

  /** Whether the agent has read its assignments from etcd. */
  get hasUnits(): boolean {
    return this.#units !== null && this.#offlineFiles === null;
  }

  setUnits(units: readonly UnitInput[], offlineFiles: UnitFileReader | null): void {
    this.#offlineFiles = offlineFiles;
    this.#units = units;
    // A failure is only logged, because the agent's next full pass calls this again.
    this.#update().catch((err: unknown) =>
      this.#options.log.debug({ err }, 'cannot tell which unit is the proxy'),
    );
  }

  async #update(): Promise<void> {
    if (!(await this.#proxy.isPresent())) return;
    this.#tell();
    if (this.#isReading) return;
    this.#isReading = true;
    try {
      for (let read = null; read !== this.#units;) {
        read = this.#units;
        await this.#read(read ?? []);
        this.#tell();
      }
    } finally {
      this.#isReading = false;
    }
  }

  async #read(units: readonly UnitInput[]): Promise<void> {
    const { registry, keptFiles } = this.#options;
    const used = new Map(
      units.flatMap((input) => hashesOf(input).map((hash) => [hash, input.unit] as const)),
    );
    for (const hash of this.#settings.keys()) if (!used.has(hash)) this.#settings.delete(hash);
    const unknown = [...used].filter(([hash]) => !this.#settings.has(hash));
    if (unknown.length === 0) return;
    const texts = await (this.#offlineFiles ?? registry).unitFiles(unknown.map(([hash]) => hash));
    for (const [hash, unit] of unknown) {
      const text = texts.get(hash) ?? keptFiles?.textOf(hash);
      if (text !== undefined) this.#settings.set(hash, proxySettingsOf(unit, text));
    }
  }

  #tell(): void {
    const units = this.#units ?? [];
    const found = units.filter((input) => hashesOf(input).some((hash) => this.#settings.get(hash)));
    if (found.length > 0) {
      // An assigned file comes before a running one, and a unit that is on its way out comes last.
      const hashes = [...found.filter(({ assignment }) => assignment), ...found].flatMap(hashesOf);
      return this.#proxy.setUnit({
        ...hashes.map((hash) => this.#settings.get(hash)).find((settings) => settings),
        isLaunched: found.some(({ assignment }) => assignment?.desiredState === 'launched'),
        hasProcesses: found.some(({ loaded }) => isRunningOrChanging(loaded)),
        isLeaving: found.some(({ checkpoint }) => checkpoint?.leavesUntil !== undefined),
      });
    }
    if (!this.hasUnits) return;
    const { unreadable, isOnHold } = this.#options.registry.snapshot();
    const areAllKnown = units.flatMap(hashesOf).every((hash) => this.#settings.has(hash));
    if (areAllKnown && unreadable.length === 0 && isOnHold !== true) this.#proxy.setUnit(null);
  }
}
