import * as Type from '@sinclair/typebox';
import {
  incrementalListFields,
  machine,
  origin,
  revision,
  snapshotResponse,
} from './common-responses.ts';
import { task } from './move-responses.ts';
import {
  enumOf,
  namedObject,
  nullable,
  nullableNumber,
  nullableObject,
  nullableString,
  objectList,
  optionalBoolean,
  optionalObject,
  optionalString,
  optionalTrue,
  stringList,
  uint,
} from './schema.ts';

const resource = (description: string): Type.TNumber => Type.Number({ description, minimum: 0 });

const amounts = {
  cpus: resource('Number of CPUs.'),
  memoryBytes: resource('Memory.'),
  diskBytes: resource('Disk space.'),
};

const cordon = nullableObject('Set while the machine takes no new units.', {
  origin,
  reason: optionalString('The reason that the operator gave.'),
  isDrained: optionalTrue('A drain or reboot has emptied it, so it counts as out of service.'),
});

export const machineResponse = namedObject('Machine', {
  id: machine,
  hostname: Type.String(),
  address: nullableString('Its IP address. null if none was found.'),
  apiUrl: nullableString(
    'URL under which other daemons reach its API. null without a TCP listener.',
  ),
  metadata: Type.Record(Type.String(), Type.String(), {
    description: 'The metadata from its configuration, overridden by what operators have set.',
  }),
  capacity: Type.Object(
    {
      ...amounts,
      diskBytes: Type.Optional(resource('Size of the file system of the state directory.')),
      tasks: Type.Optional(resource('How many tasks all units may have (`machine.tasks`).')),
      cpuList: optionalString("CPUs that are online, in the kernel's notation: `0-3,6`."),
      reserved: optionalObject('What is set aside for the system.', amounts),
    },
    { title: 'Capacity', description: 'An omitted value is not known, and is not limited.' },
  ),
  promised: Type.Object(
    { ...amounts, tasks: resource('Number of tasks.') },
    { description: 'What the units on this machine have reserved.' },
  ),
  version: Type.String({ description: 'Version of its musterd.' }),
  architecture: optionalString('Its processor as systemd names it, such as `x86-64`.'),
  release: optionalString('The release of its system, such as `13`, if that uses apt.'),
  haproxy: optionalString('Version of its HAProxy, if it has one.'),
  podman: optionalString('Version of its podman, if that has Quadlet.'),
  bootId: Type.String({ description: 'Changes with each boot.' }),
  awaySince: nullableNumber(
    'When its musterd was stopped on purpose, in ms since the epoch. null while it runs.',
  ),
  cordon,
  task,
  units: uint({ description: 'How many units are assigned to it.' }),
});

export const absentMachine = Type.Object(
  {
    id: machine,
    hostname: Type.Optional(
      nullableString('Only in `/v1/cluster`. null: this musterd does not know it.'),
    ),
    units: uint({ description: 'How many units are still assigned to it.' }),
    isHeldBack: Type.Boolean({
      description: 'Whether the failover pause keeps its units from failing over.',
    }),
    loss: nullableObject(
      'Set when the machine counts as lost, so that the failover pause ignores it.',
      {
        isForgotten: Type.Boolean({ description: 'Everything stored about it is removed.' }),
        hasShutDown: optionalTrue('The machine itself reported its shutdown.'),
        origin,
      },
    ),
  },
  { title: 'AbsentMachine', description: 'An unreachable machine that has units.' },
);

export const machinesResponse = snapshotResponse('Machines', {
  machines: Type.Array(machineResponse, { description: 'Sorted by ID.' }),
  ...incrementalListFields('the id'),
  absent: Type.Array(absentMachine, { description: 'Sorted by ID.' }),
});

export const machineNamesResponse = snapshotResponse('MachineNames', {
  machines: objectList('Sorted by ID.', {
    id: machine,
    state: enumOf(['present', 'absent', 'former'], {
      description:
        '`absent`: it is unreachable. `former`: it is also without records and without a valid certificate.',
    }),
    isDown: optionalTrue('It is unreachable, and is known to run units when it is up.'),
    hostname: optionalString('Its latest known host name.'),
    names: stringList('Its host names and addresses, also earlier ones.'),
  }),
});

export const cordonResponse = namedObject('CordonedMachine', {
  machine,
  isPresent: Type.Boolean({
    description: 'false: the cordon applies as soon as the machine is back.',
  }),
  cordon,
  isRebootEnded: optionalBoolean('Whether this cancelled a reboot, or the check after it.'),
  isDrainEnded: optionalTrue("This ended the machine's drain."),
});

export const brakeResponse = Type.Object(
  {
    isOn: Type.Boolean({ description: 'Whether failover is suspended.' }),
    reason: nullableString('One phrase. null: it was never on.'),
    since: nullableNumber('In ms since the epoch. null: it was never on.'),
  },
  { title: 'Brake', description: 'Failover is paused when many machines vanish at once.' },
);

export const brakeStatusResponse = snapshotResponse('BrakeStatus', {
  ...brakeResponse.properties,
  absent: Type.Array(absentMachine),
});

export const declaredLostResponse = namedObject('LossesAccepted', {
  revision,
  machines: objectList('In the order of the request.', {
    machine,
    result: enumOf(['accepted', 'present', 'unknown'], {
      description: '`present`: the machine is reachable. `unknown`: nothing is stored about it.',
    }),
  }),
});

export const machineForgottenResponse = namedObject('ForgottenMachine', {
  machine,
  result: enumOf(['forgotten', 'pending', 'unknown'], {
    description:
      '`pending`: the leader will remove it. `unknown`: nothing is stored about the machine.',
  }),
  units: stringList('Units that were assigned to it, by name.'),
});

export const metadataResponse = namedObject('MachineMetadata', {
  machine,
  metadata: Type.Record(Type.String(), nullable(Type.String()), {
    description: "What operators have set. null hides a key of the machine's configuration.",
  }),
  isPresent: Type.Boolean({
    description: 'false: the metadata applies as soon as the machine is there.',
  }),
});

export const machineUsageResponse = Type.Object(
  {
    machine,
    cpus: nullableNumber('CPUs used during half a second.'),
    memoryBytes: nullable(Type.Number()),
    tasks: nullable(Type.Number()),
  },
  {
    title: 'MachineUse',
    description:
      'The current usage of all its units. A value is null if the kernel does not account for it.',
  },
);
