import * as Type from '@sinclair/typebox';
import { desiredStates } from '@muster/core/model/unit';
import { checkUnitName } from '@muster/core/unit-file/unit-name';
import { isMetadataValue } from './metadata.ts';
import { quoted } from './quoted.ts';
import {
  boundedRequestArray,
  enumOf,
  namedRequest,
  nullable,
  nullableUint,
  optionalBoolean,
  optionalString,
  optionalUint,
  strictObject,
  uint,
} from './schema.ts';

/** The bodies that clients send. `read-request.ts` has the rules that concern several fields. */

Type.FormatRegistry.Set('unit-name', (name) => checkUnitName(name) === null);
Type.FormatRegistry.Set('metadata-value', isMetadataValue);

export const unitName = Type.String({
  description: 'Name of a unit with its type, such as `web@1.service`.',
  format: 'unit-name',
  fault: (value: unknown) =>
    typeof value === 'string' ? `${quoted(value)}: ${checkUnitName(value)}` : 'must be a string',
});

export const machineId = Type.String({
  description: 'A machine ID.',
  pattern: '^[0-9a-f]{32}$',
  fault: () => 'must be 32 lower-case hexadecimal digits',
});

const machineIds = boundedRequestArray(machineId, {
  minItems: 1,
  emptyFault: () => 'must name at least one machine',
});

const unitFields = {
  file: optionalString(
    'Text of the unit file. Without it the stored file stays, and a new instance gets the file of its template.',
  ),
  desiredState: Type.Optional(
    enumOf(desiredStates, {
      description:
        '`inactive`: the unit is only stored. `loaded`: a machine has its unit file. `launched`: a machine runs it. Without it a new unit is `inactive`, and others stay as they are.',
    }),
  ),
  restart: Type.Optional(
    Type.Union([Type.Boolean(), strictObject({ machines: machineIds })], {
      description:
        '`true` restarts the unit on all its machines, and launches it if it was not launched. `machines` restarts a launched unit on these machines only.',
      fault: (value: unknown) =>
        Array.isArray(value) ? 'must be an object' : 'must be true, false or {"machines": [id, …]}',
    }),
  ),
  startFailed: optionalBoolean(
    'Only with `launched`: starts the unit again on machines where it failed or was stopped. A oneshot that has done its work is left alone.',
  ),
  stop: optionalBoolean(
    'Only with `loaded`: stops the unit once, even if its timer or socket started it.',
  ),
  replace: optionalBoolean(
    'Allows a file that differs from the stored one, which is otherwise a 409. The unit keeps its identity and its desired state.',
  ),
  rolling: optionalBoolean(
    'Applies the new file, or the restart, as a rolling update (see `MaxUnavailable=`), which stops at the first failure.',
  ),
  force: optionalBoolean(
    'Accepts a volume or container name of another project, and keys that podman is too old for.',
  ),
};

export const unitWriteRequest = strictObject(
  { name: unitName, ...unitFields },
  {
    title: 'UnitRequest',
    description: 'The desired state of one unit. Omitted fields stay unchanged.',
  },
);

export const putUnitRequest = strictObject(
  {
    // Any value is accepted here, because `readUnitRequest` compares it with the name in the path.
    name: Type.Optional(
      Type.Unsafe<string>(
        Type.Unknown({ type: 'string', description: 'The same name as in the path.' }),
      ),
    ),
    ...unitFields,
  },
  { title: 'NamedUnitRequest', description: 'The desired state of the unit in the path.' },
);

export const hasAccessRules = optionalBoolean(
  'It has no effect. The musterctl of 0.7.0 sends it with `RouteAuth=` or `RouteAllow=`.',
);

export const bringsFiles = optionalBoolean(
  'It has no effect. The musterctl of 0.7.0 sends it with units that have uploaded files.',
);

export const unitsWriteRequest = namedRequest('UnitsRequest', {
  units: boundedRequestArray(unitWriteRequest),
  bringsFiles,
  hasAccessRules,
});

export const unitsDryRunRequest = namedRequest('PlanRequest', {
  units: boundedRequestArray(unitWriteRequest),
  destroy: Type.Optional(
    boundedRequestArray(unitName, { description: 'Names of units that would be destroyed.' }),
  ),
});

export const destroyRequest = namedRequest('DestroyRequest', {
  names: boundedRequestArray(unitName),
});

export const waitRequest = namedRequest('WaitRequest', {
  units: boundedRequestArray(unitName),
  until: enumOf(['launched', 'loaded', 'inactive', 'absent'], {
    description: '`absent`: the unit is destroyed, and has ended on its machines.',
  }),
  machines: Type.Optional(
    nullable(machineIds, {
      description: 'Only with `launched`: reports of other machines do not count.',
    }),
  ),
  afterRevision: Type.Optional(
    // The API also takes null, which means the same as no value.
    Type.Unsafe<number>(
      nullableUint('A revision that a write returned. Older states do not count.'),
    ),
  ),
  rolling: Type.Optional(
    nullable(Type.Boolean(), {
      description:
        'true: the rolling updates of the units must be complete. false: in a failed update, an instance with its last working version is enough.',
    }),
  ),
  timeoutMs: Type.Optional(nullableUint('By default, there is no limit.')),
});

export const metadataPatch = Type.Record(
  Type.String({ pattern: '^[A-Za-z0-9_.-]{1,128}$' }),
  nullable(Type.String({ format: 'metadata-value' }), {
    description: '1 to 1024 characters, none of them a control character. null removes the key.',
    fault: () => 'must be a string of 1 to 1024 printable characters, or null to remove it',
  }),
  {
    title: 'MetadataPatch',
    minProperties: 1,
    additionalProperties: false,
    emptyFault: () => 'must name at least one metadata key',
    keyFault: (key: string) => `metadata key ${quoted(key)} must be 1 to 128 of A-Z a-z 0-9 _ . -`,
  },
);

export const cordonRequest = namedRequest('CordonRequest', {
  reason: Type.Optional(
    Type.String({
      description: 'Shown to people. 1 to 1024 characters, none of them a control character.',
      format: 'metadata-value',
      fault: () => 'must be a string of 1 to 1024 printable characters',
    }),
  ),
});

export const drainRequest = namedRequest('DrainRequest', {
  force: optionalBoolean(
    'Also stops running jobs, and units that `MaxUnavailable=` would keep up.',
  ),
});

export const moveRequest = namedRequest('MoveRequest', {
  machine: machineId,
  leaveData: optionalBoolean('Also moves stateful units. Their data stays behind.'),
  unchangedSince: optionalUint(
    'For stopped units whose data were copied. Refuses the move if one was written after this revision. They never go back by themselves.',
  ),
});

export const rebalanceRequest = namedRequest('RebalanceRequest', {
  limit: Type.Optional(
    nullable(uint({ minimum: 1 }), {
      description: 'The largest number of moves. By default, there is no limit.',
    }),
  ),
  atOnce: Type.Optional(
    uint({
      minimum: 1,
      default: 1,
      description: 'How many moves may be under way at once.',
    }),
  ),
});

export const machineIdsRequest = namedRequest('MachinesRequest', { machines: machineIds });
