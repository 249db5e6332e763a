import {
  blueGreenStages,
  changeFailureCodes,
  errorCheckResults,
} from '@muster/core/model/rolling-update';
import type {
  RollingUpdate,
  RollingUpdateFields,
  ChangeFailure,
  ErrorCheck,
  RollingRequestGroup,
} from '@muster/core/model/rolling-update';
import { parseRecord } from '@muster/core/text/json-fields';
import type { ParseResult } from '@muster/core/text/json-fields';
import { escapeControls } from '@muster/core/text/printable';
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

const requestFields = { id: field.text, isRestart: field.trueOrAbsent };
const readRequests = field.objects<RollingRequestGroup>({
  ...requestFields,
  stage: field.optional(field.oneOf(blueGreenStages)),
  errorCheck: field.optional(readErrorCheck),
});

const readFailures = field.objects<ChangeFailure>({
  ...requestFields,
  hash: field.text,
  unit: field.text,
  machine: field.text,
  invocationId: field.nullable(field.text),
  // An unknown code from a later version is read as `failed`.
  code: (f, name) => changeFailureCodes.find((known) => known === f.text(name)) ?? 'failed',
  reason: (f, name) => escapeControls(f.text(name)),
  rolledBack: field.objects({ unit: field.text, machine: field.text }),
});

export function encodeRollingUpdate(change: RollingUpdateFields, nonce: string): string {
  const { lastHealthy, requests, failures, trials, forgiven } = change;
  // Thousands of instances can share a unit file, so each hash is stored once with its units.
  const files = [...Map.groupBy([...lastHealthy], ([, hash]) => hash)].map(([hash, entries]) => {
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
    requests: readRequests(f, 'requests'),
    failures: readFailures(f, 'failures'),
    trials: f.listOfTexts('trials'),
    forgiven: f.listOfTexts('forgiven'),
    createRevision: stored.createRevision,
    modRevision: stored.modRevision,
  }));
}
