import { checkBudget } from './check-budget.ts';
import { checkFailovers, checkSurvivors } from './check-losses.ts';
import { checkCopies, checkEnds, checkOnce } from './check-processes.ts';
import { checkRequests } from './check-requests.ts';
import { checkAnswers, checkConstraints, checkFence } from './check-store.ts';
import { checkShutdowns } from './check-shutdowns.ts';
import type { Evidence, Violation } from '../evidence.ts';

const checks = [
  checkFailovers,
  checkSurvivors,
  checkCopies,
  checkEnds,
  checkOnce,
  checkConstraints,
  checkFence,
  checkSettled,
  checkAnswers,
  checkRequests,
  checkShutdowns,
  checkBudget,
];

/** Returns all promises of muster that were broken according to the evidence. */
export function checkEvidence(evidence: Evidence): readonly Violation[] {
  return checks.flatMap((check) => check(evidence));
}

/**
 * I6 and I10: after the last fault of a round, the machines soon run exactly what was requested.
 */
function checkSettled({ rounds }: Evidence): Violation[] {
  return rounds.flatMap(({ number, unsettled }) =>
    unsettled.map((text) => ({ invariant: 'I6', text: `after round ${number}: ${text}` })),
  );
}
