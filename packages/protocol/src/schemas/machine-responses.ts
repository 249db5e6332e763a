import * as Type from '@sinclair/typebox';
import {
  incrementalListFields,
  machine,
  origin,
  revision,
  silentSince,
} from './common-responses.ts';
import { task } from './move-responses.ts';
import {
  enumOf,
  nullable,
  nullableString,
  optionalBoolean,
  optionalString,
  optionalTrue,
  stringList,
  uint,
} from './schema.ts';

const resource = (description: string): Type.TNumber => Type.Number({ description, minimum: 0 });

const cordon = nullable(
  Type.Object({
    origin,
    reason: optionalString('The words of the operator.'),
  }),
  { description: 'Set while the machine takes no new units.' },
);

export const machineResponse = Type.Object(
  {
    id: machine,
    hostname: Type.String(),
    address: nullableString('Its IP address. null if none was found.'),
    apiUrl: nullableString(
      'URL under which other daemons reach its API. null without a TCP listener.',
    ),
    metadata: Type.Record(Type.String(), Type.String(), {
      description: 'From its configuration, with what operators have set on top.',
    }),
    capacity: Type.Object(
      {
        cpus: resource('Number of CPUs.'),
        memoryBytes: resource('Memory.'),
        diskBytes: Type.Optional(resource('Size of the file system of the state directory.')),
        tasks: Type.Optional(resource('How many tasks all units may have (`machine.tasks`).')),
        cpuList: optionalString("CPUs that are online, in the kernel's notation: `0-3,6`."),
        reserved: Type.Optional(
          Type.Object(
            {
              cpus: resource('Number of CPUs.'),
              memoryBytes: resource('Memory.'),
              diskBytes: resource('Disk space.'),
            },
            { description: 'What units cannot have, because the machine itself needs it.' },
          ),
        ),
      },
      { title: 'Capacity', description: 'An absent value is not known, and is not limited.' },
    ),
    promised: Type.Object(
      {
        cpus: resource('Number of CPUs.'),
        memoryBytes: resource('Memory.'),
        diskBytes: resource('Disk space.'),
        tasks: resource('Number of tasks.'),
      },
      { description: 'What the units that are assigned to the machine take of its capacity.' },
    ),
    version: Type.String({ description: 'Version of its musterd.' }),
    haproxy: optionalString('Version of its HAProxy, if it has one.'),
    podman: optionalString('Version of its podman, if that has Quadlet.'),
    bootId: Type.String({ description: 'Changes with each boot.' }),
    awaySince: nullable(Type.Number(), {
      description:
        'When its musterd was stopped on purpose, in ms since the epoch. null while it runs.',
    }),
    cordon,
    task,
    units: uint({ description: 'How many units are assigned to it.' }),
  },
  { title: 'Machine' },
);

export const absentMachine = Type.Object(
  {
    id: machine,
    hostname: Type.Optional(
      nullableString('Only in `/v1/cluster`. null: this musterd does not know it.'),
    ),
    units: uint({ description: 'How many units are still assigned to it.' }),
    isHeldBack: Type.Boolean({ description: 'The brake keeps its units where they are.' }),
    loss: nullable(
      Type.Object({
        isForgotten: Type.Boolean({ description: 'Everything stored about it is removed.' }),
        hasShutDown: optionalTrue('The machine itself reported its shutdown.'),
        origin,
      }),
      { description: 'Set when the machine counts as lost, so that the brake ignores it.' },
    ),
  },
  { title: 'AbsentMachine', description: 'An absent machine that has units.' },
);

export const machinesResponse = Type.Object(
  {
    revision,
    machines: Type.Array(machineResponse, { description: 'Sorted by id.' }),
    ...incrementalListFields('the id'),
    absent: Type.Array(absentMachine, { description: 'Sorted by id.' }),
    silentSince,
  },
  { title: 'Machines' },
);

export const machineNamesResponse = Type.Object(
  {
    revision,
    machines: Type.Array(
      Type.Object({
        id: machine,
        state: enumOf(['present', 'absent', 'former'], {
          description: '`former`: it is absent, and has no records and no valid certificate.',
        }),
        hostname: optionalString('Its latest known host name.'),
        names: stringList('Its host names and addresses, also earlier ones.'),
      }),
      { description: 'Sorted by id.' },
    ),
    silentSince,
  },
  { title: 'MachineNames' },
);

export const cordonResponse = Type.Object(
  {
    machine,
    isPresent: Type.Boolean({ description: 'false: this holds as soon as the machine is there.' }),
    cordon,
    isRebootEnded: optionalBoolean('Its reboot is called off, or it is not checked any more.'),
    isDrainEnded: optionalTrue('The machine was drained, which has ended now.'),
  },
  { title: 'CordonedMachine' },
);

export const brakeResponse = Type.Object(
  {
    isOn: Type.Boolean({ description: 'Units of absent machines are not placed elsewhere.' }),
    reason: nullableString('One phrase. null: it was never on.'),
    since: nullable(Type.Number(), {
      description: 'In ms since the epoch. null: it was never on.',
    }),
  },
  { title: 'Brake', description: 'It stops failover when many machines vanish at once.' },
);

export const brakeStatusResponse = Type.Object(
  { revision, ...brakeResponse.properties, absent: Type.Array(absentMachine), silentSince },
  { title: 'BrakeStatus' },
);

export const declaredLostResponse = Type.Object(
  {
    revision,
    machines: Type.Array(
      Type.Object({
        machine,
        result: enumOf(['accepted', 'present', 'unknown'], {
          description: '`present`: it is not absent. `unknown`: nothing is stored about it.',
        }),
      }),
      { description: 'In the order of the request.' },
    ),
  },
  { title: 'LossesAccepted' },
);

export const machineForgottenResponse = Type.Object(
  {
    machine,
    result: enumOf(['forgotten', 'pending', 'unknown'], {
      description:
        '`pending`: the leader will remove it. `unknown`: nothing is stored about the machine.',
    }),
    units: stringList('Units that were assigned to it, by name.'),
  },
  { title: 'ForgottenMachine' },
);

export const metadataResponse = Type.Object(
  {
    machine,
    metadata: Type.Record(Type.String(), nullable(Type.String()), {
      description: "What operators have set. null hides a key of the machine's configuration.",
    }),
    isPresent: Type.Boolean({
      description: 'false: the metadata applies as soon as the machine is there.',
    }),
  },
  { title: 'MachineMetadata' },
);

export const machineUsageResponse = Type.Object(
  {
    machine,
    cpus: nullable(Type.Number(), { description: 'CPUs used during half a second.' }),
    memoryBytes: nullable(Type.Number()),
    tasks: nullable(Type.Number()),
  },
  {
    title: 'MachineUse',
    description: 'What all its units use now. null: its kernel does not account for it.',
  },
);
