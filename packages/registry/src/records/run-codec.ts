import { runOutcomes } from '@muster/core';
import type { Fields, Run, Runs } from '@muster/core';
import * as field from './fields.ts';
import { namedCodec } from './table-codec.ts';

const runFields: field.Table<Run> = {
  id: field.count,
  content: field.text,
  rerun: field.count,
  machine: field.text,
  bootId: field.text,
  outcome: field.oneOf(runOutcomes),
  ownContent: field.optional(field.text),
};

export const readRun = field.tableReader(runFields);

export const { encode: encodeRuns, parse: parseRuns } = namedCodec<Runs, 'unit'>('unit', {
  runs: field.objects(runFields),
});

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
