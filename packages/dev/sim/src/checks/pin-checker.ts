import type { AssignmentChange, World } from '../world.ts';
import type { Checker } from './checker.ts';
import { aftermathMs } from './reasons.ts';

interface History {
  /** The machine that has got the unit last. */
  readonly pin: string;
  readonly since: number;
  /** All machines that it has had. One that was absent may still start its old copy. */
  readonly pins: ReadonlySet<string>;
}

/** Checks H1 from assignments, starts and the requests of users, without the leader's `home/` records. */
export class PinChecker {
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
      if (history?.pin === machine) continue;
      if (history !== undefined) this.#checkRequest(unit, machine, history);
      const pins = new Set([...(history?.pins ?? []), machine]);
      this.#histories.set(unit, { pin: machine, since: this.#now(), pins });
    }
  }

  stateChanged(machine: string, unit: string, activeState: string): void {
    if (activeState !== 'active' || !this.#world.isSticky(unit)) return;
    const isPinnedMachine = this.#histories.get(unit)?.pins.has(machine) === true;
    this.#checker.check(
      'H1',
      isPinnedMachine,
      [unit],
      () => `${unit} runs on ${machine}, which never was its home`,
    );
  }

  #checkRequest(unit: string, machine: string, { pin, since }: History): void {
    const { moves, chosenPins, forgottenAt } = this.#world;
    const move = moves.moveOf(unit, aftermathMs);
    const chosen = chosenPins.get(unit);
    const wanted = chosen !== undefined && chosen.at >= since ? chosen.machine : pin;
    const isMoved = wanted === machine || (move?.asker === 'user' && move.to === machine);
    const isForgotten = (forgottenAt.get(wanted) ?? -Infinity) >= since;
    if (isMoved || isForgotten) this.counts[isMoved ? 'move' : 'forget'] += 1;
    this.#checker.check('H1', isMoved || isForgotten, [unit, pin], () => {
      return `${unit} was assigned to ${machine}, although its data are on ${wanted}`;
    });
  }
}
