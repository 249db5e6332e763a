import { autoPort, isRouteOnly } from '@muster/core/model/route';
import type { Route } from '@muster/core/model/route';
import { reachablePorts } from '@muster/core/options/network-name';
import type { Log } from '@muster/core/runtime/log';
import { readStopLinks } from '@muster/core/unit-facts/stop-graph';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import type { ClientDrainSettings, StopDependency } from '../decide/drain.ts';
import type { UnitFileReader, UnitInput } from '../decide/unit-task.ts';

/** The `DrainSec=` that is assumed for a unit whose assigned or running file cannot be read. */
const unreadDrainMs = 10_000;
/** A service with no known file may have routes, so it gets the default drain time of routes. */
const unknownDrainMs = 30_000;
/** The default drain of a proxy, in which a load balancer must notice that it is not ready. */
const proxyDrainMs = 10_000;

export interface DrainSettingsWithRoutes extends ClientDrainSettings {
  /** The unit's routes, with automatic ports replaced by the actual ones. */
  readonly routes: readonly Route[];
}

interface Reading extends Omit<DrainSettingsWithRoutes, 'drainMs'> {
  readonly drainMs: number | null;
  readonly bonds: readonly StopDependency[];
}

/** Reads and caches the drain settings of units, from their running and their assigned files. */
export class DrainSettingsCache {
  readonly #log: Pick<Log, 'debug'>;
  /** The text of each unit file, by its hash. Null if etcd no longer has the file. */
  readonly #texts = new Map<string, string | null>();
  /** The parsed settings, keyed by the unit's name and the file's text. */
  readonly #readings = new Map<string, Reading>();

  constructor(log: Pick<Log, 'debug'>) {
    this.#log = log;
  }

  /** Reads the files of these units that are not known yet. Never rejects. */
  async read(inputs: readonly UnitInput[], reader: UnitFileReader): Promise<void> {
    const missing = [...new Set(inputs.flatMap(hashesOf)).difference(this.#texts)];
    if (missing.length === 0) return;
    try {
      const texts = await reader.unitFiles(missing);
      for (const hash of missing) this.#texts.set(hash, texts.get(hash) ?? null);
    } catch (err) {
      this.#log.debug({ err }, 'cannot read now whether a stop has to wait for clients');
    }
  }

  /** Forgets the files that none of these units has. */
  keepOnly(inputs: readonly UnitInput[]): void {
    if (this.#texts.size === 0) return;
    const wanted = new Set(inputs.flatMap(hashesOf));
    const unwanted = [...this.#texts.keys()].filter((hash) => !wanted.has(hash));
    for (const hash of unwanted) this.#texts.delete(hash);
    if (unwanted.length > 0) this.#readings.clear();
  }

  /**
   * Returns the unit's drain settings, or null if its stop never waits. `DrainSec=` of the assigned
   * file takes precedence over that of the running one.
   * @param adopted - the unit's current text, which may have added routes without a restart
   */
  drain(input: UnitInput, adopted: string | null): DrainSettingsWithRoutes | null {
    const hashes = hashesOf(input);
    const isRead = hashes.every((hash) => this.#texts.has(hash));
    const [running, next] = hashes.map((hash) => this.#reading(input.unit, hash));
    const present =
      adopted !== null && mayHaveRoutesOrProxy(adopted) ? this.#parse(input.unit, adopted) : null;
    const files = [next, present, running].filter((file) => file != null);
    const declared = files.flatMap((file) => file.routes);
    const routes = declared.flatMap((route) => {
      const port = route.port === autoPort ? input.checkpoint?.port : route.port;
      return port === undefined ? [] : { ...route, port };
    });
    const isProxy = (present ?? running)?.isProxy === true;
    // Adding `RouteOnly=yes` restarts nothing, and takes the name from the running process.
    const isNameless = isRouteOnly(present ?? running ?? {});
    const hasName =
      !isNameless && (!isRead || running?.hasName === true || present?.hasName === true);
    const deciding = files.find((file) => file.drainMs !== null);
    const drainMs = isRead || present !== null ? deciding?.drainMs : unreadDrainMs;
    const drain = { isDefault: deciding?.isDefault ?? true, hasName, isProxy, routes };
    if (isProxy) return { ...drain, drainMs: (drain.isDefault ? null : drainMs) ?? proxyDrainMs };
    if (!isRead && adopted === null && running == null && input.unit.endsWith('.service'))
      return { ...drain, drainMs: unknownDrainMs, isUnknown: true };
    return drainMs != null && (hasName || routes.length > 0) ? { ...drain, drainMs } : null;
  }

  bonds(input: UnitInput): readonly StopDependency[] {
    return hashesOf(input).flatMap((hash) => this.#reading(input.unit, hash)?.bonds ?? []);
  }

  #reading(unit: string, hash: string): Reading | null {
    const text = this.#texts.get(hash);
    return text == null ? null : this.#parse(unit, text);
  }

  #parse(unit: string, text: string): Reading {
    return this.#readings.getOrInsertComputed(`${unit} ${text}`, () => readFile(unit, text));
  }
}

/** A quick test without parsing. Returns false if a stop of this unit certainly needs no drain. */
export function mayNeedClientDrain(text: string): boolean {
  return /^(?:Check|DrainSec|Route|Proxy)=/m.test(text);
}

/** A quick test without parsing. Returns false if the file has neither `Route=` nor `Proxy=`. */
export function mayHaveRoutesOrProxy(text: string): boolean {
  return /^(?:Route|Proxy)=/m.test(text);
}

/** Returns the hash of the file with which the unit runs, and then that of the assigned one. */
function hashesOf({ checkpoint, assignment }: UnitInput): string[] {
  const hashes = [checkpoint?.runsWith ?? checkpoint?.hash, assignment?.hash];
  return hashes.flatMap((hash) => (hash === undefined || hash === '' ? [] : hash));
}

function readFile(unit: string, text: string): Reading {
  const { requirements } = unitFactsOf(unit, text);
  return {
    hasName: reachablePorts(unit, requirements.resources).length > 0,
    drainMs: requirements.replacement.drainMs,
    isDefault: !/^DrainSec=./m.test(text),
    isProxy: requirements.proxy !== undefined,
    routes: requirements.routes ?? [],
    bonds: readStopLinks(unit, text)
      .edges.filter(([, relation]) => relation === 'needs' || relation === 'follows')
      .map(([follower, , cause]) => [cause, follower]),
  };
}
