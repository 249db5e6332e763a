import * as Type from '@sinclair/typebox';
import { machineId, unitName } from './requests.ts';
import { enumOf, boundedRequestArray, strictObject, uint } from './schema.ts';

export const execMachineQuery = Type.Object({ machine: Type.Optional(machineId) });

export const localExecsQuery = Type.Object({ unit: unitName });

export const terminalSize = strictObject({
  rows: uint({ maximum: 65_535 }),
  columns: uint({ maximum: 65_535 }),
});

/** The request that starts a `musterctl run`. It is sent in the frame `open`. */
export const execStartRequest = strictObject({
  id: Type.String({ pattern: '^[0-9a-f]{8,32}$', fault: () => 'must be 8 to 32 digits of 0-9a-f' }),
  bootId: Type.String({ maxLength: 128 }),
  unit: unitName,
  work: Type.Union(
    [
      strictObject({
        type: enumOf(['command']),
        words: boundedRequestArray(Type.String(), { minItems: 1 }),
      }),
      strictObject({ type: enumOf(['own-command']) }),
      strictObject({ type: enumOf(['job']) }),
    ],
    { fault: () => 'must have the type "job", "own-command", or "command" with words' },
  ),
  terminal: Type.Optional(
    strictObject({
      ...terminalSize.properties,
      term: Type.Optional(Type.String({ maxLength: 128 })),
    }),
  ),
  nohup: Type.Optional(Type.Boolean()),
  timeoutMs: Type.Optional(uint({ minimum: 1 })),
  attachOnly: Type.Optional(Type.Boolean()),
});

export const execTargetResponse = Type.Object({
  unit: Type.String({ description: 'The unit that the name stands for.' }),
  machine: Type.String(),
  hostname: Type.String(),
  bootId: Type.String(),
});

export const localExecsStoppedResponse = Type.Object({ units: Type.Array(Type.String()) });

const onMachine = { machine: Type.String(), hostname: Type.String() };

export const execsStoppedResponse = Type.Object({
  stopped: Type.Array(Type.Object({ ...onMachine, unit: Type.String() })),
  failed: Type.Array(Type.Object({ ...onMachine, reason: Type.String() }), {
    description: 'These machines may still have runs.',
  }),
});
