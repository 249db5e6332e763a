import { jobRunOutcomes } from '@muster/core/model/job-run';
import type { JobRun, JobRuns } from '@muster/core/model/job-run';
import type { JsonFields } from '@muster/core/text/json-fields';
import * as field from './fields.ts';
import { namedCodec } from './table-codec.ts';

const runFields: field.FieldReaderTable<JobRun> = {
  id: field.count,
  content: field.text,
  rerun: field.count,
  machine: field.text,
  bootId: field.text,
  outcome: field.oneOf(jobRunOutcomes),
  ownContent: field.optional(field.text),
};

export const readOnceJobRun = field.tableReader(runFields);

export const { encode: encodeRuns, parse: parseRuns } = namedCodec<JobRuns, 'unit'>('unit', {
  runs: field.objects(runFields),
});

/**
 * Is appended to the stored desired state of units and assignments with `Once=yes`. Only this
 * suffix tells an agent that the job must not run again.
 */
const onceSuffix = '-once';
/** Is stored likewise for units with `Files=`, and tells an agent that the unit has bundles. */
const filesSuffix = '-files';
/** Is stored likewise for units with `Route=`, `Proxy=` or `Ports=auto`. Readers only skip it. */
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
  const routes = hasRouting ? routesSuffix : '';
  return state + routes + (hasTrees ? filesSuffix : '') + (isOnce ? onceSuffix : '');
}

export function isRecordWithBundles(f: JsonFields): boolean {
  return f.text('desiredState').includes(filesSuffix);
}

export function isOnceRecord(f: JsonFields): boolean {
  return f.text('desiredState').endsWith(onceSuffix);
}

export function readDesiredState<State extends string>(
  f: JsonFields,
  states: readonly State[],
): State {
  const word = f.text('desiredState');
  const state = states.find(
    (each) => word.startsWith(each) && suffixes.includes(word.slice(each.length)),
  );
  return state ?? f.oneOf('desiredState', states);
}
