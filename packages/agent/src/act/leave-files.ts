import { expandSpecifiers, factsOf, reachablePorts } from '@muster/core';
import type { Log } from '@muster/core';
import { autoPort } from '@muster/core/routes';
import type { Route } from '@muster/core/routes';
import type { Bond, Drain } from '../decide/leave.ts';
import { readContent } from '../decide/unit-options.ts';
import type { UnitFileReader, UnitInput } from '../decide/unit-task.ts';

/** A copy whose file cannot be read now is taken to have this `DrainSec=`. */
const unreadDrainMs = 10_000;
/** A service of which nothing is known may have routes, and so gets their default. */
const unknownDrainMs = 30_000;
/** A load balancer has this time to notice that a proxy is no longer ready. */
const proxyDrainMs = 10_000;

export interface RoutedDrain extends Drain {
  /** With the ports that the copy has on this machine. */
  readonly routes: readonly Route[];
}

interface Reading extends Omit<RoutedDrain, 'drainMs'> {
  readonly drainMs: number | null;
  readonly bonds: readonly Bond[];
}

/** Reads from the running and the next file of each unit how it is to be stopped. */
export class LeaveFiles {
  readonly #log: Pick<Log, 'debug'>;
  /** hash → text. null: etcd no longer has it. */
  readonly #texts = new Map<string, string | null>();
  /** By unit and text. */
  readonly #readings = new Map<string, Reading>();

  constructor(log: Pick<Log, 'debug'>) {
    this.#log = log;
  }

  /** Reads the files of these units that are not known yet. Never rejects. */
  async read(inputs: readonly UnitInput[], reader: UnitFileReader): Promise<void> {
    const missing = [...new Set(inputs.flatMap(hashesOf))].filter((hash) => !this.#texts.has(hash));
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
   * Returns how the copy waits, by the `DrainSec=` of the next file, or else of the running one.
   * @param adopted - the text that it has now, which may have brought routes without a restart
   * @returns null: it never waits
   */
  drain(input: UnitInput, adopted: string | null): RoutedDrain | null {
    const hashes = hashesOf(input);
    const isRead = hashes.every((hash) => this.#texts.has(hash));
    const [running, next] = hashes.map((hash) => this.#reading(input.unit, hash));
    const present =
      adopted !== null && mayBeRouted(adopted) ? this.#parse(input.unit, adopted) : null;
    const files = [next, present, running].filter((file) => file != null);
    const routes = files
      .flatMap((file) => file.routes)
      .flatMap((route) => {
        const port = route.port === autoPort ? input.checkpoint?.port : route.port;
        return port === undefined ? [] : { ...route, port };
      });
    const isProxy = (present ?? running)?.isProxy === true;
    const hasName = !isRead || running?.hasName === true || present?.hasName === true;
    const deciding = files.find((file) => file.drainMs !== null);
    const drainMs = isRead || present !== null ? deciding?.drainMs : unreadDrainMs;
    const drain = { isDefault: deciding?.isDefault ?? true, hasName, isProxy, routes };
    if (isProxy) return { ...drain, drainMs: Math.min(drainMs ?? Infinity, proxyDrainMs) };
    if (!isRead && adopted === null && running == null && input.unit.endsWith('.service'))
      return { ...drain, drainMs: unknownDrainMs, isUnknown: true };
    return drainMs != null && (hasName || routes.length > 0) ? { ...drain, drainMs } : null;
  }

  bonds(input: UnitInput): readonly Bond[] {
    return hashesOf(input).flatMap((hash) => this.#reading(input.unit, hash)?.bonds ?? []);
  }

  #reading(unit: string, hash: string): Reading | null {
    const text = this.#texts.get(hash);
    return text == null ? null : this.#parse(unit, text);
  }

  #parse(unit: string, text: string): Reading {
    const key = `${unit} ${text}`;
    const reading = this.#readings.get(key) ?? readFile(unit, text);
    this.#readings.set(key, reading);
    return reading;
  }
}

/** Returns false if the file certainly lets no stop wait. It does not parse the file. */
export function mayHaveDrain(text: string): boolean {
  return /^(?:Check|DrainSec|Route|Proxy)=/m.test(text);
}

/** Returns false if the file certainly has no routes, and is no proxy. It does not parse the file. */
export function mayBeRouted(text: string): boolean {
  return /^(?:Route|Proxy)=/m.test(text);
}

/** Returns the hash of the file with which the unit runs, and then that of the assigned one. */
function hashesOf({ checkpoint, assignment }: UnitInput): string[] {
  const hashes = [checkpoint?.runsWith ?? checkpoint?.hash, assignment?.hash];
  return hashes.flatMap((hash) => (hash === undefined || hash === '' ? [] : hash));
}

function readFile(unit: string, text: string): Reading {
  const { requirements, stopping } = factsOf(unit, text);
  const { boundTo } = readContent(text);
  const causes = [...stopping.stoppedBy, ...boundTo.map((name) => expandSpecifiers(name, unit))];
  return {
    hasName: reachablePorts(unit, requirements.resources).length > 0,
    drainMs: requirements.replacement.drainMs,
    isDefault: !/^DrainSec=./m.test(text),
    isProxy: requirements.proxy !== undefined,
    routes: requirements.routes ?? [],
    bonds: [
      ...causes.map((cause): Bond => [cause, unit]),
      ...stopping.stops.map((follower): Bond => [unit, follower]),
    ],
  };
}
