import { clockTime } from '../evidence.ts';
import type { Evidence, Process, Violation } from '../evidence.ts';
import type { PastFault } from '../faults/fault.ts';

/**
 * The longest time between a unit's end on a machine that shuts down and its start on another one.
 */
const handOverWithinMs = 15_000;

/**
 * D1: when a machine shuts down gracefully, its units soon run on other machines. This is checked
 * for units that may run anywhere, and if there was no other fault at that time.
 */
export function checkShutdowns(evidence: Evidence): Violation[] {
  const movable = evidence.cast.filter(
    ({ kind, asked, follows, apart, only }) =>
      kind === 'steady' &&
      asked === 'nothing' &&
      follows === null &&
      apart === null &&
      only === null,
  );
  const names = new Set(movable.map(({ name }) => name));
  return evidence.faults.flatMap((one) => {
    if (one.fault.kind !== 'poweroff' || !isAlone(evidence, one)) return [];
    const { machine } = one.fault;
    const ended = evidence.processes.filter(
      (process) => process.machine === machine && names.has(process.unit) && endedIn(process, one),
    );
    return ended.flatMap((process) => checkHandOver(evidence, process, one));
  });
}

function checkHandOver({ processes }: Evidence, ended: Process, { until }: PastFault): Violation[] {
  const { unit, machine, goneAt } = ended;
  const due = (goneAt ?? Infinity) + handOverWithinMs;
  const isElsewhere = processes.some(
    (other) =>
      other.unit === unit &&
      other.machine !== machine &&
      other.startedAt <= due &&
      other.seenAt > ended.seenAt,
  );
  if (due > until || isElsewhere) return [];
  const text = `${unit} ended at ${clockTime(goneAt ?? 0)} on machine ${machine}, which was shut down, and did not run elsewhere ${handOverWithinMs / 1000} s later`;
  return [{ invariant: 'D1', text }];
}

function endedIn({ goneAt }: Process, { from, until }: PastFault): boolean {
  return goneAt !== null && goneAt >= from && goneAt <= until;
}

/** Whether there was no other fault from half a minute before this one until its end. */
function isAlone({ faults }: Evidence, one: PastFault): boolean {
  return faults.every(
    (other) => other === one || other.from > one.until || other.until < one.from - 30_000,
  );
}
