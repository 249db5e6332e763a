import type { UnitCheckpoint } from '@muster/core/interfaces/local-state';
import type { RoutesScene, Site } from './scene.ts';
import { proxyUnit, stemOf, workerStems } from './units.ts';

const drainMs = 30_000;
/** The wait of a proxy, and the longest one of a copy for whose successor requests are held. */
const shortDrainMs = 10_000;

interface Run {
  readonly site: Site;
  readonly unit: string;
  readonly port: number | undefined;
  wait?: { readonly since: number; readonly until: number; wasAlone: boolean } | undefined;
}

/** Follows the programs that really run. It checks X1, and the ports of X3. */
export class StopChecker {
  readonly #scene: RoutesScene;
  /** By `UNIT/MACHINE`. */
  readonly #runs = new Map<string, Run>();
  /** The key of a record `proxied/` → port → since when it has been listed there. */
  readonly #listed = new Map<string, ReadonlyMap<number, number>>();
  /** By `UNIT/BOOT`. A wait goes on if its program crashes and systemd starts it again. */
  readonly #waits = new Map<string, Run['wait']>();

  constructor(scene: RoutesScene) {
    this.#scene = scene;
  }

  get runs(): readonly Run[] {
    return [...this.#runs.values()];
  }

  began(site: Site, unit: string): void {
    const { report, count, fixedPorts } = this.#scene;
    const port = fixedPorts.get(unit) ?? site.machine.systemd.ports.byUnit.get(unit);
    this.ended(site, unit);
    const others = this.runs.filter((run) => run.site === site);
    const wait = this.#waits.get(`${unit}/${site.machine.bootId}`);
    this.#runs.set(`${unit}/${site.id}`, { site, unit, port, wait });
    if (unit === proxyUnit || workerStems.includes(stemOf(unit))) return;
    if (port === undefined || others.some((run) => run.port === port))
      report(
        'X3',
        [site.id],
        `${unit} starts on ${site.id} with the port ${port}, which is not free`,
      );
    else if (fixedPorts.has(unit)) count('starts with a fixed port');
    else if (others.some((run) => run.port === port - 1)) count('ports whose hash was taken');
  }

  ended(site: Site, unit: string): void {
    const run = this.#runs.get(`${unit}/${site.id}`);
    this.#runs.delete(`${unit}/${site.id}`);
    for (const { haproxy } of this.#scene.sites) haproxy.disconnect(`${site.ip}:${run?.port}`);
  }

  checkpointSaved(site: Site, { unit, bootId, leavesUntil: until }: UnitCheckpoint): void {
    const run = this.#runs.get(`${unit}/${site.id}`);
    if (until === undefined) this.#waits.delete(`${unit}/${bootId}`);
    if (run === undefined || until === undefined || run.wait?.until === until) return;
    run.wait = { since: this.#scene.clock.monotonic(), until, wasAlone: this.#isAnyRouteEmpty() };
    this.#waits.set(`${unit}/${bootId}`, run.wait);
  }

  committed(key: string): void {
    const { records, clock } = this.#scene;
    if (key.startsWith('address/'))
      for (const { wait } of this.runs) if (wait) wait.wasAlone ||= this.#isAnyRouteEmpty();
    if (!key.startsWith('proxied/')) return;
    const before = this.#listed.get(key);
    const { ports = [] } = records.fields(key);
    this.#listed.set(
      key,
      new Map(ports.map((port) => [port, before?.get(port) ?? clock.monotonic()])),
    );
  }

  /** musterd asks for a stop, a restart or a reboot. */
  stopping(site: Site, unit: string): void {
    const { clock, sites, count, report } = this.#scene;
    const run = this.#runs.get(`${unit}/${site.id}`);
    if (run === undefined || site.machine.systemd.peek(unit)?.activeState !== 'active') return;
    this.#waits.delete(`${unit}/${site.machine.bootId}`);
    const since = run.wait?.since ?? clock.monotonic();
    const waitedMs = Math.ceil(clock.monotonic() - since);
    const seen = `${unit} is stopped on ${site.id} after ${waitedMs} ms`;
    if (unit === proxyUnit)
      return waitedMs < shortDrainMs ? report('X1', [unit], seen) : count('stops of proxies');
    const user = sites.find((entry) => this.#uses(entry, run, since));
    if (user === undefined) count('stops of copies that no proxy used');
    else if (waitedMs >= (run.wait?.wasAlone ? shortDrainMs : drainMs)) count('waits that ran out');
    else report('X1', [unit, 'proxied/'], `${seen}, but ${user.id} uses its port ${run.port}`);
  }

  /**
   * After a fault an ingress machine may list a port late, so only what it has listed all along
   * counts.
   */
  #uses(entry: Site, { site, port = 0 }: Run, waitsSince: number): boolean {
    const listedSince = this.#listed.get(`proxied/${entry.id}/${site.id}`)?.get(port) ?? Infinity;
    if (entry.faults + site.faults > 0) return listedSince <= waitsSince;
    return listedSince < Infinity || entry.haproxy.uses(`${site.ip}:${port}`);
  }

  #isAnyRouteEmpty(): boolean {
    const { records } = this.#scene;
    const isServed = new Map<string, boolean>();
    for (const name of records.names('address')) {
      const { routes = [], isUp = false, isFailing = false } = records.fields(`address/${name}`);
      for (const { host, path } of routes)
        isServed.set(host + path, isUp || isFailing || isServed.get(host + path) === true);
    }
    return [...isServed.values()].includes(false);
  }
}
