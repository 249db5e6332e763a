import * as Type from '@sinclair/typebox';
import { maxProjectUnits } from '@muster/core/model/project';
import { origin, revision, silentSince } from './common-responses.ts';
import {
  namedObject,
  nullable,
  objectList,
  optionalBoolean,
  optionalList,
  strictObject,
  uint,
  optionalString,
  optionalStringList,
  optionalTrue,
} from './schema.ts';

const port = uint({ maximum: 65_535 });
const texts = (maxItems: number, description: string) =>
  Type.Array(Type.String({ maxLength: 255 }), { maxItems, description });

const quota = {
  memoryBytes: uint({ description: 'The sum of `MemoryMax=`.' }),
  milliCpus: uint({ description: 'The sum of `CPUQuota=`, in thousandths of a CPU.' }),
  diskBytes: Type.Optional(uint({ description: 'The sum of `DiskMax=`.' })),
  units: uint({ description: 'The number of units, without templates.' }),
};
const lists = {
  hosts: texts(1000, 'The hosts that `Route=` may name.'),
  machines: texts(32, 'Conditions as in `MachineMetadata=`. Empty: every machine.'),
  denyAddresses: texts(
    32,
    'The values for `IPAddressDeny=`. The default is `link-local` and other addresses of cloud metadata services.',
  ),
};

export const limitsRequest = strictObject(
  {
    memoryBytes: Type.Optional(quota.memoryBytes),
    milliCpus: Type.Optional(quota.milliCpus),
    units: Type.Optional(uint({ maximum: maxProjectUnits })),
    diskBytes: Type.Optional(
      nullable(uint(), { description: 'The sum of `DiskMax=`. null: no quota.' }),
    ),
    ports: Type.Optional(Type.Array(strictObject({ first: port, last: port }), { maxItems: 32 })),
    connect: Type.Optional(
      nullable(Type.Array(strictObject({ first: port, last: port }), { maxItems: 256 }), {
        description:
          'The ports that units may connect to besides their own. null: any port. New limits get an empty list, but need this field if the project has units or a machine cannot isolate it.',
      }),
    ),
    hosts: Type.Optional(lists.hosts),
    machines: Type.Optional(lists.machines),
    denyAddresses: Type.Optional(lists.denyAddresses),
    previews: optionalTrue(
      'Makes `previews-NAME` the common limits of the previews of NAME. `hosts` then sets `previewHosts`.',
    ),
    force: optionalBoolean(
      'Accepts limits that stop running units, or cut them off from their ports.',
    ),
  },
  { description: 'Omitted fields stay unchanged. New limits need the first three.' },
);

const limits = namedObject('ProjectLimits', {
  project: Type.String(),
  ...quota,
  ports: Type.Array(Type.Object({ first: port, last: port })),
  connect: optionalList(
    Type.Object({ first: port, last: port }),
    'The ports that units may connect to besides their own. Absent: any port.',
  ),
  ...lists,
  previewHosts: optionalStringList(
    'Only for the common limits of previews: the preview `pr7` may use `pr7.HOST`.',
  ),
  pool: optionalString('Only for a preview: the limits whose quota it shares.'),
  appliedAt: Type.Optional(
    Type.Number({
      description: 'Only for a preview: the time of its last revision, in ms since the epoch.',
    }),
  ),
  isBeingRemoved: optionalTrue('The removal of this preview is not finished.'),
  origin,
  used: Type.Object(quota),
  eligibleMachines: uint({
    description: "How many reachable machines may run the project's units.",
  }),
  withoutPortFilter: objectList('Those of them whose systemd ignores `SocketBindDeny=`.', {
    id: Type.String(),
    hostname: Type.String(),
  }),
  withoutIsolation: optionalList(
    Type.Object({ id: Type.String(), hostname: Type.String(), reason: Type.String() }),
    'The machines that are left out because they cannot enforce `connect`.',
  ),
});

export const projectLimitsResponse = Type.Object({
  revision,
  limits: Type.Array(limits),
  silentSince,
});

export const limitsWrittenResponse = Type.Object({
  revision,
  limits: nullable(limits, { description: 'null: they are removed.' }),
  warnings: Type.Array(Type.String()),
});

export const previewRemovedResponse = Type.Object({
  project: Type.String(),
  existed: Type.Optional(Type.Boolean({ description: 'False if there was no such preview.' })),
});
