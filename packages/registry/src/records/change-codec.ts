import { changeFailureCodes, groupBy, parseRecord } from '@muster/core';
import type { Change, ChangeContent, ChangeFailure, Fields, Parsed } from '@muster/core';
import type { StoredKey } from '../store/store.ts';

export function encodeChange(
  { good, failures, trials, forgiven }: ChangeContent,
  nonce: string,
): string {
  // Thousands of instances have the same file, whose hash is written once.
  const files = [...groupBy([...good], ([, hash]) => hash)].map(([hash, entries]) => {
    return { hash, units: entries.map(([unit]) => unit) };
  });
  return JSON.stringify({ good: files, failures, trials, forgiven, nonce });
}

export function parseChange(name: string, stored: StoredKey): Parsed<Change> {
  return parseRecord(stored.value, (f) => ({
    name,
    good: new Map(
      f.objects('good').flatMap((file) => {
        const hash = file.text('hash');
        return file.listOfTexts('units').map((unit) => [unit, hash] as const);
      }),
    ),
    failures: f.objects('failures').map(readFailure),
    trials: f.listOfTexts('trials'),
    forgiven: f.listOfTexts('forgiven'),
    createRevision: stored.createRevision,
    modRevision: stored.modRevision,
  }));
}

function readFailure(f: Fields): ChangeFailure {
  const code = f.text('code');
  return {
    id: f.text('id'),
    hash: f.text('hash'),
    ...f.marks('isRestart'),
    unit: f.text('unit'),
    machine: f.text('machine'),
    invocationId: f.textOrNull('invocationId'),
    // A later version may write other codes.
    code: changeFailureCodes.find((known) => known === code) ?? 'failed',
    reason: f.text('reason'),
    rolledBack: f
      .objects('rolledBack')
      .map((copy) => ({ unit: copy.text('unit'), machine: copy.text('machine') })),
  };
}
