import type { AssignmentChange, World } from '../world.ts';
import type { Checker } from './checker.ts';
import { aftermathMs } from './reasons.ts';

interface History {
  /** The machine that has got the unit last. */
  readonly home: string;
  readonly since: number;
  /** All machines that it has had. One that was absent may still start its old copy. */
  readonly homes: ReadonlySet<string>;
}

/** Checks H1 from assignments, starts and the requests of users, without the leader's `home/` records. */
export class HomeChecker {
  readonly #world: World;
  readonly #now: () => number;
  readonly #checker: Checker;
  readonly #histories = new Map<string, History>();
  /** How often a sticky unit has come to another machine, by the request that allowed it. */
  readonly counts = { move: 0, forget: 0 };

  constructor(
    { world, now }: { readonly world: World; readonly now: () => number },
    checker: Checker,
  ) {
    this.#world = world;
    this.#now = now;
    this.#checker = checker;
  }

  committed(changes: readonly AssignmentChange[]): void {
    for (const { machine, unit, after } of changes) {
      if (after?.role !== 'holder' || after.isLeaving || !this.#world.isSticky(unit)) continue;
      const history = this.#histories.get(unit);
      if (history?.home === machine) continue;
      if (history !== undefined) this.#checkRequest(unit, machine, history);
      const homes = new Set([...(history?.homes ?? []), machine]);
      this.#histories.set(unit, { home: machine, since: this.#now(), homes });
    }
  }

  stateChanged(machine: string, unit: string, activeState: string): void {
    if (activeState !== 'active' || !this.#world.isSticky(unit)) return;
    const isHome = this.#histories.get(unit)?.homes.has(machine) === true;
    this.#checker.check(
      'H1',
      isHome,
      [unit],
      () => `${unit} runs on ${machine}, which never was its home`,
    );
  }

  #checkRequest(unit: string, machine: string, { home, since }: History): void {
    const { moves, chosenHomes, forgottenAt } = this.#world;
    const move = moves.moveOf(unit, aftermathMs);
    const chosen = chosenHomes.get(unit);
    const wanted = chosen !== undefined && chosen.at >= since ? chosen.machine : home;
    const isMoved = wanted === machine || (move?.asker === 'user' && move.to === machine);
    const isForgotten = (forgottenAt.get(wanted) ?? -Infinity) >= since;
    if (isMoved || isForgotten) this.counts[isMoved ? 'move' : 'forget'] += 1;
    this.#checker.check('H1', isMoved || isForgotten, [unit, home], () => {
      return `${unit} was assigned to ${machine}, although its data are on ${wanted}`;
    });
  }
}
