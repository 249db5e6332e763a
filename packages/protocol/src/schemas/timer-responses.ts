import * as Type from '@sinclair/typebox';
import { machine, snapshotResponse } from './common-responses.ts';
import { nullable, objectList, uint } from './schema.ts';

const time = uint({ description: 'In ms since the epoch.' });

const run = Type.Object(
  {
    at: time,
    machine,
    result: Type.String({
      description: "systemd's `Result`, or `running`, `dependency`, `condition` or `unknown`.",
    }),
    failure: nullable(Type.String({ description: 'For people, such as `1/FAILURE`.' })),
  },
  { description: 'The latest run of the unit that the timer starts, also one started by hand.' },
);

const missed = Type.Object(
  {
    from: time,
    until: time,
    isMadeUp: Type.Boolean({ description: 'Whether the last of these times was made up for.' }),
  },
  { description: 'The latest span in which the timer was due and did not run.' },
);

export const timersResponse = snapshotResponse('Timers', {
  timers: objectList('A global timer has one row for each machine.', {
    unit: Type.String(),
    machine: nullable(machine),
    activates: nullable(Type.String()),
    next: nullable(time),
    last: nullable(time),
    run: nullable(run),
    missed: Type.Optional(missed),
  }),
});
