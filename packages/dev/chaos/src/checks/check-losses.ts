import { clockTime } from '../evidence.ts';
import type { Evidence, Violation } from '../evidence.ts';
import { describeFault } from '../faults/fault.ts';
import { longRunning } from '../units.ts';
import { failoversOf, isDuringSplitVote, undisturbedLosses, wasAsked } from './losses.ts';
import type { UndisturbedLoss } from './losses.ts';

/** F1: after the undisturbed loss of a machine, its units run elsewhere within their bound. */
export function checkFailovers(evidence: Evidence): Violation[] {
  return undisturbedLosses(evidence).flatMap((loss) =>
    failoversOf(evidence, loss).flatMap(({ unit, tookMs, boundMs, elections }) => {
      if (tookMs !== null && tookMs <= boundMs) return [];
      const took =
        tookMs === null ? 'did not run elsewhere' : `ran elsewhere after ${clockTime(tookMs)}`;
      const why = elections > 1 ? ` with ${elections} elections` : '';
      const text = `${describeLoss(loss)}: ${unit.name} ${took}; the bound is ${boundMs / 1000} s${why}`;
      return [{ invariant: 'F1', text }];
    }),
  );
}

/** F2: the undisturbed loss of a machine, and its return, end no unit and no lease of another one. */
export function checkSurvivors(evidence: Evidence): Violation[] {
  return undisturbedLosses(evidence).flatMap((loss) =>
    [...endedUnits(evidence, loss), ...lostLeases(evidence, loss)].map((what) => ({
      invariant: 'F2',
      text: `${describeLoss(loss)}: ${what}`,
    })),
  );
}

function endedUnits(evidence: Evidence, loss: UndisturbedLoss): string[] {
  return evidence.processes.flatMap(({ unit: name, machine, goneAt }) => {
    const unit = evidence.cast.find((each) => each.name === name);
    if (unit === undefined || !longRunning.includes(unit.kind)) return [];
    if (machine === loss.fault.machine || goneAt === null || !isWatched(goneAt, loss)) return [];
    if (unit.kind === 'exclusive' && isDuringSplitVote(evidence, goneAt)) return [];
    if (wasAsked(evidence, unit, { from: loss.watched.from, until: goneAt })) return [];
    return [`${name} ended on machine ${machine} ${since(goneAt, loss)}`];
  });
}

/**
 * A machine has lost its lease if its presence is deleted. After an election it may move its
 * presence to a new lease, which is no loss.
 */
function lostLeases({ changes, machines }: Evidence, loss: UndisturbedLoss): string[] {
  return changes.flatMap(({ key, record, seenAt, revision }) => {
    const [kind, id = ''] = key.split('/');
    if (kind !== 'machine' || record !== null) return [];
    const machine = machines.get(id);
    if (machine === loss.fault.machine || !isWatched(seenAt, loss)) return [];
    return [`machine ${machine} lost its lease ${since(seenAt, loss)}, at revision ${revision}`];
  });
}

function isWatched(at: number, { watched }: UndisturbedLoss): boolean {
  return at >= watched.from && at <= watched.until;
}

function since(at: number, { lost }: UndisturbedLoss): string {
  return `after ${clockTime(at - lost.from)}`;
}

function describeLoss({ fault, lost, ledEtcd }: UndisturbedLoss): string {
  return `${describeFault(fault)} at ${clockTime(lost.from)}${ledEtcd ? ', which led etcd' : ''}`;
}
