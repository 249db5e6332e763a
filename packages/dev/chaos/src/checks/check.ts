import { checkBudget } from './check-budget.ts';
import { checkFailovers, checkSurvivors } from './check-losses.ts';
import { checkCopies, checkEnds, checkOnce } from './check-processes.ts';
import { checkRequests } from './check-requests.ts';
import {
  checkEpochs,
  checkOldServers,
  checkRecoveredWrites,
  checkRestoredUnits,
} from './check-restores.ts';
import { checkAnswers, checkConstraints, checkFence } from './check-store.ts';
import { checkShutdowns } from './check-shutdowns.ts';
import { checkTurnHarm, checkTurnOrder } from './check-turns.ts';
import { turnsOf } from './turns.ts';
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
  checkRestoredUnits,
  checkRecoveredWrites,
  checkEpochs,
  checkOldServers,
  checkTurnOrder,
  checkTurnHarm,
];

/** Returns all promises of muster that were broken according to the evidence. */
export function checkEvidence(evidence: Evidence): readonly Violation[] {
  return checks.flatMap((check) => check(evidence));
}

/** A run of the scenario `recovery` proves nothing without these, and its checks would pass. */
export function checkCoverage(evidence: Evidence): readonly Violation[] {
  const { restores, journal, notes } = evidence;
  const restoredAt = restores[0]?.from ?? Infinity;
  const needed = {
    'no restore': restores.length > 0,
    'no turn of maintenance': turnsOf(evidence).length > 0,
    'no leader in the journals after a restore': journal.some(
      ({ what, at }) => what === 'leads' && at > restoredAt,
    ),
    'no start with MUSTER_EPOCH before a restore': notes.some(
      ({ epoch, at }) => epoch !== undefined && at < restoredAt,
    ),
    'no start with MUSTER_EPOCH after a restore': notes.some(
      ({ epoch, at }) => epoch !== undefined && at > restoredAt,
    ),
  };
  return Object.entries(needed).flatMap(([lack, isThere]) =>
    isThere ? [] : { invariant: 'evidence', text: `the run had ${lack}` },
  );
}

/**
 * I6 and I10: after the last fault of a round, the machines soon run exactly what was requested.
 */
function checkSettled({ rounds }: Evidence): Violation[] {
  return rounds.flatMap(({ number, unsettled }) =>
    unsettled.map((text) => ({ invariant: 'I6', text: `after round ${number}: ${text}` })),
  );
}
