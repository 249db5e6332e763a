import * as Type from '@sinclair/typebox';
import { machineId, unitName } from './requests.ts';
import {
  boundedRequestArray,
  enumOf,
  objectList,
  optionalBoolean,
  strictObject,
  uint,
} from './schema.ts';

export const execMachineQuery = Type.Object({ machine: Type.Optional(machineId) });

export const localExecsQuery = Type.Object({ unit: unitName });

const forwardedPort = Type.String({
  description: 'A TCP port that the unit declares.',
  pattern: '^[0-9]{1,5}$',
  fault: () => 'must be the number of a port',
});

export const forwardQuery = Type.Object({
  machine: Type.Optional(machineId),
  port: Type.Optional(forwardedPort),
});

export const localForwardQuery = Type.Object({ unit: unitName, port: forwardedPort });

export const terminalSize = strictObject({
  rows: uint({ maximum: 65_535 }),
  columns: uint({ maximum: 65_535 }),
});

/** The request that starts a `musterctl run`. It is sent in the frame `open`. */
export const execStartRequest = strictObject({
  id: Type.String({
    description:
      '8 to 32 random digits of `0-9a-f`. A known ID only attaches to its run. A result is kept for 10 minutes.',
    pattern: '^[0-9a-f]{8,32}$',
    fault: () => 'must be 8 to 32 digits of 0-9a-f',
  }),
  bootId: Type.String({ maxLength: 128, description: 'From `run-place`, like `unit`.' }),
  unit: unitName,
  work: Type.Union(
    [
      strictObject({
        type: enumOf(['command']),
        words: boundedRequestArray(Type.String(), { minItems: 1 }),
      }),
      strictObject({
        type: enumOf(['exec']),
        words: boundedRequestArray(Type.String(), { minItems: 1 }),
      }),
      strictObject({ type: enumOf(['own-command']) }),
      strictObject({ type: enumOf(['job']) }),
    ],
    {
      description:
        '`command` runs `words` in a temporary unit, and `exec` inside the running container. `own-command` runs the command of the unit in a temporary unit. `job` starts the unit itself.',
      fault: () => 'must have the type "job", "own-command", or "command" or "exec" with words',
    },
  ),
  terminal: Type.Optional(
    strictObject({
      ...terminalSize.properties,
      term: Type.Optional(Type.String({ maxLength: 128 })),
    }),
  ),
  nohup: optionalBoolean('As `musterctl run --nohup`.'),
  timeoutMs: Type.Optional(uint({ minimum: 1, description: 'As `musterctl run --timeout`.' })),
  attachOnly: optionalBoolean('Refuses an unknown `id` instead of starting a run.'),
});

export const execTargetResponse = Type.Object({
  unit: Type.String({ description: 'The unit that the name stands for.' }),
  machine: Type.String(),
  hostname: Type.String(),
  bootId: Type.String(),
});

export const localExecsStoppedResponse = Type.Object({ units: Type.Array(Type.String()) });

const onMachine = { machine: Type.String(), hostname: Type.String() };

export const forwardTargetResponse = Type.Object({
  unit: execTargetResponse.properties.unit,
  ...onMachine,
  port: uint(),
  addresses: Type.Array(Type.String(), { description: 'The machine tries these in order.' }),
});

export const execsStoppedResponse = Type.Object({
  stopped: Type.Array(Type.Object({ ...onMachine, unit: Type.String() })),
  failed: objectList('These machines may still have runs.', {
    ...onMachine,
    reason: Type.String(),
  }),
});
