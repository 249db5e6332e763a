import * as Type from '@sinclair/typebox';
import { machine, origin, snapshotResponse } from './common-responses.ts';
import {
  namedObject,
  nullable,
  nullableString,
  optionalBoolean,
  strictObject,
  stringList,
} from './schema.ts';

const allowed = 'The networks that reach the closed ports, besides the machines of the cluster.';

export const firewallPatch = strictObject(
  {
    isOn: optionalBoolean('Closes the ports of units and of the replication of etcd to outsiders.'),
    allow: Type.Optional(
      Type.Array(Type.String({ maxLength: 64 }), { maxItems: 200, description: allowed }),
    ),
    closesEtcd: optionalBoolean(
      "Closes etcd's port 7451 too. If nobody has chosen, turning the firewall on sets it.",
    ),
  },
  { minProperties: 1, emptyFault: () => 'must have isOn, allow or closesEtcd' },
);

export const firewallResponse = snapshotResponse('Firewall', {
  isOn: nullable(Type.Boolean(), { description: 'null: nobody has chosen, so it is off.' }),
  allow: stringList(allowed),
  closesEtcd: nullable(Type.Boolean(), {
    description: 'null: nobody has chosen, so port 7451 is open.',
  }),
  origin: nullable(origin),
  units: Type.Array(
    Type.Object({
      unit: Type.String({ description: 'A unit, or a template for its instances.' }),
      closed: stringList('Ports such as `auto`, `5432` or `53/udp`, which the firewall closes.'),
      open: stringList('Ports and `PublishPort=` lines that it leaves open.'),
    }),
  ),
  machines: Type.Array(
    Type.Object({
      id: machine,
      hostname: Type.String(),
      hasFirewall: Type.Boolean({ description: 'Whether it has loaded the rules.' }),
      closesEtcd: optionalBoolean('Whether they close port 7451. Absent if it runs no etcd.'),
      problem: nullableString('Why it cannot load or remove them.'),
    }),
  ),
});

export const etcdAdmissionResponse = namedObject('EtcdAdmission', {
  isMember: Type.Boolean({ description: 'False if the cluster has revoked or removed it.' }),
  address: Type.String({ description: 'The address from which the request came.' }),
});
