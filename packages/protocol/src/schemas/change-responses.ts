import * as Type from '@sinclair/typebox';
import { reason, revision, snapshotResponse } from './common-responses.ts';
import {
  enumOf,
  namedObject,
  nullableString,
  optionalString,
  optionalTrue,
  optionalUint,
  stringList,
} from './schema.ts';

export const failedChange = namedObject('FailedChange', {
  name: Type.String({ description: 'The template, or the unit if it has none.' }),
  unit: Type.String({ description: 'The unit that failed with the update.' }),
  reason,
  next: nullableString(
    'Always null. Without it, the musterctl of 0.7.0 warns that a stop resumes the update.',
  ),
  project: optionalString('The project of `unit`, if it has one.'),
  isOnce: optionalTrue('`unit` is a job with `Once=yes`.'),
});

export const failedChangesResponse = snapshotResponse('FailedChanges', {
  changes: Type.Array(failedChange, { description: 'Sorted by name.' }),
});

export const rolloutRetryResponse = namedObject('Retry', {
  revision,
  result: enumOf(['begun', 'nothing'], { description: '`nothing`: nothing has failed.' }),
  number: optionalUint('For a project: its current revision.'),
  units: stringList('The launched units of the update. Sorted.'),
  runAgain: stringList('Failed jobs with `Once=yes` that run again. Sorted.'),
  commit: optionalString('The commit that the next sync tries again, if that is what was retried.'),
});
