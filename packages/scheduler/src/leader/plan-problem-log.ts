import type { Log } from '@muster/core/runtime/log';
import type { Plan, UnplacedUnit } from '../placement/plan.ts';

/** An unplaced unit, a unit without attempts left, or a `Replaces=` cycle. */
type Problem = UnplacedUnit | Plan['exhausted'][number] | { readonly units: readonly string[] };

/** Logs what a plan could not do. A problem is logged again only if its reasons have changed. */
export class PlanProblemLog {
  readonly #log: Log;
  #before = new Map<string, Problem>();

  constructor(log: Log) {
    this.#log = log;
  }

  log({ unplaced, cycles, exhausted }: Pick<Plan, 'unplaced' | 'cycles' | 'exhausted'>): void {
    const now = new Map<string, Problem>();
    const logIfNew = (key: string, problem: Problem, message: string): void => {
      const before = this.#before.get(key);
      now.set(key, problem);
      if (before === undefined || !isAlike(before, problem)) this.#log.warn(problem, message);
    };
    for (const entry of unplaced) logIfNew(entry.unit, entry, 'cannot place unit');
    for (const entry of exhausted) {
      logIfNew(`failed ${entry.unit}`, entry, 'unit has failed and has no attempts left');
    }
    for (const units of cycles) {
      const message = 'units replace each other: Replaces= has no effect among them';
      logIfNew(`cycle ${units.join(' ')}`, { units }, message);
    }
    this.#before = now;
  }
}

/** Compares two problems of the same unit or cycle. */
function isAlike(a: Problem, b: Problem): boolean {
  if (!('machines' in a) || !('machines' in b)) return JSON.stringify(a) === JSON.stringify(b);
  return isSame(a, b) || summaryOf(a) === summaryOf(b);
}

function isSame(a: UnplacedUnit, b: UnplacedUnit): boolean {
  return (
    a.reason === b.reason &&
    a.machines.length === b.machines.length &&
    a.machines.every(({ machine, reason }, i) => {
      const other = b.machines[i];
      return other?.machine === machine && other.reason === reason;
    })
  );
}

/** Summarizes the refusals without machine names and free amounts, which change with every unit. */
function summaryOf({ reason, machines }: UnplacedUnit): string {
  const kinds = new Set(machines.map((each) => each.scarce ?? each.reason));
  return JSON.stringify([reason, ...[...kinds].sort()]);
}
