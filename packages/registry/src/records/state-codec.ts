import { parseRecord, readCheckState, readCrash, readExit, runStages } from '@muster/core';
import type { Fields, Parsed, StateReport, UnitState } from '@muster/core';
import type { StoredKey } from '../store/store.ts';
import { readTimerState } from './timer-codec.ts';

export function encodeState(s: StateReport): string {
  const { loadState, activeState, subState, result, problem, since } = s;
  const { bootId, invocationId, answers } = s;
  return JSON.stringify({
    loadState,
    activeState,
    subState,
    result,
    isSkipped: s.isSkipped,
    exit: s.exit,
    flapping: s.flapping,
    pulling: s.pulling,
    fetching: s.fetching,
    check: s.check,
    crash: s.crash,
    cutsRequests: s.cutsRequests,
    port: s.port,
    mark: s.mark,
    timer: s.timer,
    kept: s.kept,
    problem,
    problemDetails: s.problemDetails,
    since,
    bootId,
    invocationId,
    hash: s.hash,
    answers,
  });
}

export function parseState(
  at: { readonly machine: string; readonly unit: string },
  stored: StoredKey,
): Parsed<UnitState> {
  return parseRecord(stored.value, (f) => ({
    unit: at.unit,
    machine: at.machine,
    loadState: f.text('loadState'),
    activeState: f.text('activeState'),
    subState: f.text('subState'),
    result: f.textOrNull('result'),
    problem: f.textOrNull('problem'),
    since: f.amount('since'),
    bootId: f.text('bootId'),
    invocationId: f.textOrNull('invocationId'),
    hash: f.text('hash'),
    answers: f.count('answers'),
    modRevision: stored.modRevision,
    ...(f.isMarked('isSkipped') ? { isSkipped: true } : {}),
    ...f.optionalPart('exit', readExit),
    ...readFlapping(f.optionalCount('flapping')),
    ...f.marks('cutsRequests'),
    ...f.optionalCounts('port'),
    ...f.optionalTexts('pulling'),
    ...f.optionalPart('fetching', (each) => ({
      path: each.text('path'),
      bytes: each.count('bytes'),
      totalBytes: each.count('totalBytes'),
    })),
    ...f.optionalPart('mark', (m) => ({ run: m.count('run'), stage: m.oneOf('stage', runStages) })),
    ...f.optionalPart('kept', (kept) => ({
      desiredState: kept.oneOf('desiredState', ['loaded', 'launched'] as const),
      orderedAt: kept.count('orderedAt'),
      acceptedAt: kept.count('acceptedAt'),
      ...kept.optionalTexts('excerpt'),
    })),
    ...f.optionalPart('check', readCheckState),
    ...f.optionalPart('crash', readCrash),
    ...f.optionalPart('timer', readTimerState),
    ...readProblemDetails(f),
  }));
}

function readFlapping(flapping: number | undefined): Pick<UnitState, 'flapping'> {
  return flapping === undefined ? {} : { flapping };
}

/**
 * Older agents report only the sentence, so this is the one place where muster parses one. A code
 * that only a newer version knows is left out.
 */
function readProblemDetails(f: Fields): Pick<UnitState, 'problemDetails'> {
  const problem = f.textOrNull('problem');
  if (problem === null) return {};
  const details = f.optionalObject('problemDetails');
  const code = details?.text('code') ?? 'credential-not-set';
  if (code === 'files-unavailable' || code === 'files-no-space' || code === 'files-replaced')
    return { problemDetails: { code } };
  if (code !== 'credential-not-set') return {};
  const credential = details?.text('credential') ?? /^(\S+) is not set: /.exec(problem)?.[1];
  return credential === undefined ? {} : { problemDetails: { code, credential } };
}
