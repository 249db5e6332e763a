import { parseRecord, readCheckState, readCrash } from '@muster/core';
import type { JsonFields, Parsed, InvocationNote, UnitCheckpoint } from '@muster/core';

export function parseCheckpoint(text: string): Parsed<UnitCheckpoint> {
  return parseRecord(text, (f) => ({
    unit: f.matching('unit', /./, 'a name'),
    bootId: f.text('bootId'),
    answers: f.count('answers'),
    incarnation: f.count('incarnation'),
    hash: f.text('hash'),
    ...f.optionalTexts('runsWith', 'restartOf'),
    desiredState: f.oneOf('desiredState', ['loaded', 'launched']),
    restarts: f.count('restarts'),
    ...f.optionalCounts('starts', 'stay', 'run', 'credentialRevision', 'providedRevision'),
    ...f.optionalCounts('leavesUntil', 'acceptedAt', 'port'),
    pending: f.isNull('pending') ? null : f.oneOf('pending', ['start', 'stop', 'restart']),
    ...f.optionalPart('begins', (begins) => ({
      hash: begins.text('hash'),
      restarts: begins.count('restarts'),
      ...begins.optionalTexts('after'),
      ...begins.optionalCounts('credentialRevision', 'providedRevision'),
    })),
    wasStarted: f.flag('wasStarted'),
    jobResult: f.textOrNull('jobResult'),
    ...f.optionalPart('note', readNote),
  }));
}

function readNote(f: JsonFields): InvocationNote {
  return {
    ...f.optionalPart('active', (active) => ({
      invocationId: active.text('invocationId'),
      since: active.amount('since'),
      ...active.optionalPart('mounted', () => active.texts('mounted')),
      ...active.optionalPart('destinations', () => active.texts('destinations')),
    })),
    ...f.optionalTexts('ended'),
    ...f.optionalPart('crash', readCrash),
    ...f.optionalPart('check', (check) => ({
      invocationId: check.text('invocationId'),
      key: check.text('key'),
      state: readCheckState(check.object('state')),
      since: check.amount('since'),
      holdMs: check.amount('holdMs'),
    })),
  };
}
