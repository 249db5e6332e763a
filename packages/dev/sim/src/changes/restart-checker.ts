import type { Checker } from '../checks/checker.ts';
import type { DownUnits } from '../checks/down-units.ts';
import type { CheckerOptions } from '../checks/reasons.ts';
import type { AssignmentChange } from '../world.ts';
import { changeNameOf } from './change-records.ts';

interface Restart {
  readonly machine: string;
  readonly unit: string;
  readonly at: number;
}

/** Checks C5 from the leader's orders, and from what the programs have answered since. */
export class RestartChecker {
  readonly #options: CheckerOptions & { readonly downUnits: DownUnits };
  readonly #checker: Checker;
  readonly #count: (what: string) => void;
  /** `machine/unit` → its last restart for a check, until its assignment changes in another way. */
  readonly #restarts = new Map<string, Restart>();

  constructor(
    options: CheckerOptions & { readonly downUnits: DownUnits },
    checker: Checker,
    count: (what: string) => void,
  ) {
    this.#options = options;
    this.#checker = checker;
    this.#count = count;
  }

  /** Called for each transaction. */
  committed(changes: readonly AssignmentChange[]): void {
    const ordered: Restart[] = [];
    for (const { machine, unit, before, after } of changes) {
      const key = `${machine}/${unit}`;
      const isSame = (['hash', 'restarts', 'desiredState', 'role'] as const).every(
        (field) => before?.[field] === after?.[field],
      );
      if (!isSame) this.#restarts.delete(key);
      if (after?.restartOf == null || after.restartOf === before?.restartOf) continue;
      const restart = { machine, unit, at: this.#options.now() };
      this.#restarts.set(key, restart);
      ordered.push(restart);
    }
    for (const restart of ordered) this.#check(restart);
  }

  #check({ machine, unit }: Restart): void {
    const { world, downUnits } = this.#options;
    this.#count('restarts for checks');
    const spec = world.specOf(unit, world.assignments.get(`${machine}/${unit}`)?.hash ?? '');
    this.#checker.check('C5', spec?.checkRestartSec != null, [unit], () => {
      return `${unit} is restarted on ${machine} for its check, and has no CheckRestartSec=`;
    });
    const open = [...this.#restarts.values()].filter(
      (other) => changeNameOf(other.unit) === changeNameOf(unit) && this.#isOpen(other),
    );
    const most = Math.max(1, downUnits.mostDown(unit, downUnits.groupOf(unit).size));
    this.#checker.check('C5', open.length <= most, [unit], () => {
      const copies = open.map((one) => `${one.unit} on ${one.machine}`).join(', ');
      return `${open.length} copies were restarted for their checks and are not up again: ${copies}`;
    });
  }

  /** The copies of an absent machine do not count, because nobody knows how they fare. */
  #isOpen({ machine, unit, at }: Restart): boolean {
    const { world } = this.#options;
    const hasVanished = (world.vanishedAt.get(machine) ?? -Infinity) >= at;
    return !hasVanished && this.#checker.runs.lastPassAt(machine, unit) < at;
  }
}
