import * as Type from '@sinclair/typebox';
import { journalPriorityPattern } from './journal-priority.ts';
import { journalQuery } from './queries.ts';
import { machineId, unitName } from './requests.ts';
import {
  nullable,
  nullableObject,
  optionalBoolean,
  optionalObject,
  optionalString,
  uint,
} from './schema.ts';

const { lines, follow, since, until, grep } = journalQuery.properties;

const priority = Type.Optional(
  Type.String({
    description: 'A level or range for `journalctl --priority`.',
    pattern: journalPriorityPattern,
    fault: () => 'must be a priority of journalctl(1), such as err',
  }),
);
const cursor = Type.String({
  description: 'A cursor of journalctl(1).',
  pattern: '^[\\w=;]{1,256}$',
  fault: () => 'must be a cursor of journalctl(1)',
});
const microseconds = uint({
  description: "Microseconds since the epoch, on the machine's clock.",
});
const milliseconds = uint({ description: 'Milliseconds since the epoch.' });
const fields = Type.Record(Type.String(), Type.Unknown(), {
  description: 'What `journalctl -o json` prints.',
});

const progress = Type.Object({
  units: Type.Array(unitName, { minItems: 1 }),
  last: nullableObject('The last entry of these units. null: there was none since `from`.', {
    at: microseconds,
    cursor,
  }),
});

export const journalPosition = Type.Object(
  {
    machine: machineId,
    from: microseconds,
    followed: progress,
    added: nullable(progress, {
      description: 'Newly added units, which are catching up with the others.',
    }),
  },
  { description: 'How far the journal of a machine has been read.' },
);

export const journalRequest = Type.Object(
  {
    units: Type.Optional(
      Type.Array(Type.String({ minLength: 1, maxLength: 300 }), {
        description: 'Full names, templates and patterns. The default is all units.',
        maxItems: 1000,
      }),
    ),
    project: Type.Optional(
      Type.String({ description: 'Only the units of this project.', maxLength: 300 }),
    ),
    machine: Type.Optional(machineId),
    lines: Type.Optional(
      nullable(uint({ maximum: 999_999_999 }), {
        description:
          'How many of its latest entries each machine sends. The default is 10, and null means all.',
      }),
    ),
    follow: optionalBoolean('Continues with new entries.'),
    since,
    until,
    grep,
    priority,
    resume: optionalObject('Resumes a response with `follow` that was interrupted.', {
      beganAt: milliseconds,
      positions: Type.Array(journalPosition, { maxItems: 1000 }),
    }),
  },
  { title: 'JournalRequest', additionalProperties: false },
);

const failure = { code: Type.String(), message: Type.String() };
const errorLine = Type.Object(
  { type: Type.Literal('error'), ...failure },
  { description: 'journalctl has rejected a time or the pattern.' },
);

export const journalLine = Type.Union(
  [
    Type.Object({
      type: Type.Literal('entry'),
      machine: machineId,
      at: microseconds,
      cursor,
      fields,
    }),
    Type.Object({ type: Type.Literal('position'), position: journalPosition }),
    Type.Object(
      {
        type: Type.Literal('missing'),
        machine: machineId,
        units: Type.Array(unitName),
        leftAt: nullable(milliseconds, {
          description: 'When the units left the machine. null: it still has them.',
        }),
        ...failure,
      },
      {
        description:
          'The entries of this machine cannot be read. `code` is usually `machine-absent`, `machine-silent`, `machine-unreachable`, `refused`, `too-many-machines`, `too-many-units` or `entry-too-large`. 0.7.0 says `machine-too-old` for `refused`.',
      },
    ),
    Type.Object(
      { type: Type.Literal('current'), beganAt: milliseconds },
      {
        description:
          'All past entries have been sent. A response without this line is incomplete. Without `follow`, it is the last line.',
      },
    ),
    Type.Object(
      { type: Type.Literal('alive') },
      { description: 'This line is sent every second.' },
    ),
    errorLine,
  ],
  { title: 'JournalLine' },
);

export const localJournalQuery = Type.Object({
  units: optionalString('Names of units, separated by spaces.'),
  cursor: Type.Optional(cursor),
  lines,
  follow,
  since,
  until,
  grep,
  priority,
});

export const localJournalLine = Type.Union(
  [
    Type.Object({ type: Type.Literal('clock'), now: milliseconds }),
    Type.Object({
      type: Type.Literal('entry'),
      fields: Type.Object(
        { __CURSOR: cursor, __REALTIME_TIMESTAMP: Type.String({ pattern: '^[0-8]?\\d{1,15}$' }) },
        { additionalProperties: true },
      ),
    }),
    Type.Object({ type: Type.Literal('too-large') }, { description: 'An entry is left out.' }),
    Type.Object({ type: Type.Literal('alive') }),
    errorLine,
  ],
  { title: 'LocalJournalLine' },
);
