import { templateOf } from '@muster/core/unit-file/unit-name';
import type { RoutesScene } from './scene.ts';
import { routesIn } from './units.ts';

/** A leader may decide from a state that was replaced this long ago. */
const lagMs = 2_000;

/** Checks X5 at each write of the leader, from the records alone. */
export class ServingChecker {
  readonly #scene: RoutesScene;
  /** The key of an assignment → the file that it runs. */
  readonly #running = new Map<string, string>();
  /** The key of a state → until when its copy could serve. Infinity: it still can. */
  readonly #servedUntil = new Map<string, { until: number; routes: readonly string[] }>();

  constructor(scene: RoutesScene) {
    this.#scene = scene;
  }

  committed(key: string): void {
    const { records, clock } = this.#scene;
    const [kind, machine = '', unit = ''] = key.split('/');
    if (kind !== 'state' && kind !== 'assignment') return;
    const { activeState, check, desiredState, isLeaving, hash = '' } = records.fields(key);
    if (kind === 'state') {
      const known = this.#servedUntil.get(key);
      if (activeState === 'active' && check?.hasPassed === true)
        this.#servedUntil.set(key, { until: Infinity, routes: routesIn(records.textAt(key)) });
      else if (known?.until === Infinity) known.until = clock.monotonic();
      return;
    }
    const before = this.#running.get(key);
    const runs = desiredState?.startsWith('launched') === true && isLeaving !== true;
    if (runs) this.#running.set(key, hash);
    else this.#running.delete(key);
    if (before === undefined || (runs && hash === before)) return;
    if (!runs) this.#check(unit, machine, 'is taken off');
    else if (hash !== records.fields(`unit/${unit}`).hash && this.#hasSibling(unit))
      this.#check(unit, machine, 'is rolled back on');
  }

  #check(unit: string, machine: string, what: string): void {
    const { records, sites, clock, count, report } = this.#scene;
    const key = `state/${machine}/${unit}`;
    const own = this.#servedUntil.get(key);
    const isWanted = records.isLaunched(unit) && records.has(`machine/${machine}`);
    if (!isWanted || own?.until !== Infinity) return;
    // The leader's view can be far behind then, and a machine that shuts down loses its units.
    if (
      sites.some(({ faults }) => faults > 0) ||
      records.fields(`machine/${machine}`).isShuttingDown
    )
      return;
    const others = [...this.#servedUntil].flatMap(([other, { until, routes }]) =>
      other !== key && until > clock.monotonic() - lagMs ? routes : [],
    );
    // A move may be carrying out a file that removes a route, while a later file adds it again.
    const successors = [...this.#running.keys()].filter(
      (each) => each.endsWith(`/${unit}`) && each !== `assignment/${machine}/${unit}`,
    );
    const wanted = routesIn(records.textAt(`unit/${unit}`)).filter((route) =>
      successors.every((each) => routesIn(records.textAt(each)).includes(route)),
    );
    const lost = own.routes.find((route) => wanted.includes(route) && !others.includes(route));
    if (lost === undefined) count('moves and rollbacks of copies that served');
    else
      report('X5', [unit, 'moves'], `${unit} ${what} ${machine}, and no other copy serves ${lost}`);
  }

  /** A sole instance is rolled back in any case. */
  #hasSibling(unit: string): boolean {
    return [...this.#running.keys()].some((key) => {
      const other = key.split('/')[2] ?? '';
      return other !== unit && templateOf(unit) !== null && templateOf(other) === templateOf(unit);
    });
  }
}
