import { parseRecord, runOutcomes } from '@muster/core';
import type { Fields, Parsed, Run, Runs } from '@muster/core';
import type { StoredKey } from '../store/store.ts';

export function encodeRuns({ runs }: Runs, nonce: string): string {
  return JSON.stringify({ runs, nonce });
}

export function parseRuns(unit: string, stored: StoredKey): Parsed<Runs> {
  return parseRecord(stored.value, (f) => ({
    unit,
    runs: f.objects('runs').map(readRun),
    modRevision: stored.modRevision,
  }));
}

export function readRun(f: Fields): Run {
  return {
    id: f.count('id'),
    content: f.text('content'),
    rerun: f.count('rerun'),
    machine: f.text('machine'),
    bootId: f.text('bootId'),
    outcome: f.oneOf('outcome', runOutcomes),
    ...f.optionalTexts('ownContent'),
  };
}

/**
 * Units and assignments with `Once=yes` have this after their desired state. A musterd that does not
 * know the option would run the job again. It cannot parse these records, so it leaves the job alone.
 */
const onceSuffix = '-once';
/** The same holds for units with trees, which an older musterd would start without their files. */
const filesSuffix = '-files';
/** An older leader would write the addresses of such a unit without their routes or chosen port. */
const routesSuffix = '-routes';
const suffixes = ['', onceSuffix, filesSuffix, filesSuffix + onceSuffix].flatMap((rest) => [
  rest,
  routesSuffix + rest,
]);

export function encodeDesiredState(
  state: string,
  marks: { readonly isOnce: boolean; readonly hasTrees: boolean; readonly hasRouting?: boolean },
): string {
  const { isOnce, hasTrees, hasRouting = false } = marks;
  return (
    state +
    (hasRouting ? routesSuffix : '') +
    (hasTrees ? filesSuffix : '') +
    (isOnce ? onceSuffix : '')
  );
}

export function isRecordWithTrees(f: Fields): boolean {
  return f.text('desiredState').includes(filesSuffix);
}

export function isOnceRecord(f: Fields): boolean {
  return f.text('desiredState').endsWith(onceSuffix);
}

export function readDesiredState<State extends string>(f: Fields, states: readonly State[]): State {
  const word = f.text('desiredState');
  const state = states.find(
    (each) => word.startsWith(each) && suffixes.includes(word.slice(each.length)),
  );
  return state ?? f.oneOf('desiredState', states);
}
