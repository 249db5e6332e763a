import {
  blueGreenStages,
  changeFailureCodes,
  errorCheckResults,
  groupBy,
  parseRecord,
  escapeControls,
} from '@muster/core';
import type {
  RollingUpdate,
  RollingUpdateFields,
  ChangeFailure,
  ErrorCheck,
  JsonFields,
  ParseResult,
  RollingRequestGroup,
} from '@muster/core';
import type { StoredKey } from '../store/store.ts';
import * as field from './fields.ts';

const responses = field.object<{ requests: number; errors: number }>({
  requests: field.count,
  errors: field.count,
});
const readErrorCheck = field.object<ErrorCheck>({
  result: field.oneOf(errorCheckResults),
  counts: field.optional(
    field.object({ tested: responses, baseline: responses, silentProxies: field.count }),
  ),
});

export function encodeRollingUpdate(change: RollingUpdateFields, nonce: string): string {
  const { lastHealthy, requests, failures, trials, forgiven } = change;
  // Thousands of instances can share a unit file, so each hash is stored once with its units.
  const files = [...groupBy([...lastHealthy], ([, hash]) => hash)].map(([hash, entries]) => {
    return { hash, units: entries.map(([unit]) => unit) };
  });
  return JSON.stringify({ good: files, requests, failures, trials, forgiven, nonce });
}

export function parseRollingUpdate(name: string, stored: StoredKey): ParseResult<RollingUpdate> {
  return parseRecord(stored.value, (f) => ({
    name,
    lastHealthy: new Map(
      f.objects('good').flatMap((file) => {
        const hash = file.text('hash');
        return file.listOfTexts('units').map((unit) => [unit, hash] as const);
      }),
    ),
    requests: f.objects('requests').map((request) => ({
      ...readRequest(request),
      ...(request.has('stage') && { stage: request.oneOf('stage', blueGreenStages) }),
      ...(request.has('errorCheck') && { errorCheck: readErrorCheck(request, 'errorCheck') }),
    })),
    failures: f.objects('failures').map(readFailure),
    trials: f.listOfTexts('trials'),
    forgiven: f.listOfTexts('forgiven'),
    createRevision: stored.createRevision,
    modRevision: stored.modRevision,
  }));
}

function readRequest(f: JsonFields): RollingRequestGroup {
  return { id: f.text('id'), ...f.marks('isRestart') };
}

function readFailure(f: JsonFields): ChangeFailure {
  const code = f.text('code');
  return {
    ...readRequest(f),
    hash: f.text('hash'),
    unit: f.text('unit'),
    machine: f.text('machine'),
    invocationId: f.textOrNull('invocationId'),
    // An unknown code from a later version is read as `failed`.
    code: changeFailureCodes.find((known) => known === code) ?? 'failed',
    reason: escapeControls(f.text('reason')),
    rolledBack: f
      .objects('rolledBack')
      .map((copy) => ({ unit: copy.text('unit'), machine: copy.text('machine') })),
  };
}
