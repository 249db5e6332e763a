import * as Type from '@sinclair/typebox';
import { serverBusyReasons, strayMachineReasons } from '@muster/core/recovery';
import { machine, reason } from './common-responses.ts';
import { enumOf, nullable, nullableString, optionalTrue, uint } from './schema.ts';

const time = (description: string) =>
  nullable(Type.Number(), { description: `${description}, in ms since the epoch.` });

const report = Type.Object(
  {
    machine,
    hostname: Type.String(),
    address: Type.String(),
    version: Type.String({ description: 'That of musterd.' }),
    member: nullable(
      Type.Object({
        version: Type.String(),
        isLearner: Type.Boolean(),
        databaseBytes: uint({ description: 'The size of the file.' }),
        usedBytes: uint({ description: 'The part of it that holds data.' }),
        quotaBytes: uint(),
      }),
      { description: 'null: its etcd does not answer it, or it runs none.' },
    ),
    freeBytes: nullable(Type.Number(), { description: 'On the disk of the state directory.' }),
    certificateExpiresAt: time('The end of its certificates'),
    lacksAddress: Type.Optional(Type.Literal(true)),
    backup: Type.Optional(
      Type.Object(
        {
          savedAt: time('When its newest backup last had the present data'),
          problem: Type.Optional(reason),
        },
        { description: 'Absent: hourly backups are off.' },
      ),
    ),
    due: Type.Optional(
      Type.Object(
        {
          work: enumOf(['restart', 'defragment']),
          problem: Type.Optional(reason),
          isForAlarm: optionalTrue('It frees a full etcd.'),
        },
        { description: 'The maintenance that its member needs.' },
      ),
    ),
    strays: Type.Optional(
      Type.Array(Type.Object({ reason: enumOf(strayMachineReasons), address: Type.String() }), {
        description: 'Machines of the cluster that answer it, but do not follow its store.',
      }),
    ),
  },
  { title: 'ServerReport', description: 'Sizes can be off by a tenth, or by 4 MiB.' },
);

const server = Type.Object(
  {
    machine: nullable(machine, { description: 'null: a member of etcd without a known server.' }),
    name: Type.String({ description: "The host name, or else the member's name or address." }),
    address: Type.String(),
    member: nullable(
      Type.Object({
        id: nullableString('As etcdctl writes it. null: not known.'),
        isLearner: Type.Boolean({ description: 'It has a copy of the data, but no vote.' }),
        answers: Type.Boolean(),
        hasLeader: Type.Boolean(),
        version: nullable(Type.String()),
        databaseBytes: nullable(uint()),
      }),
      { description: 'Its member of etcd, as the asked machine sees it. null: it has none.' },
    ),
    health: nullable(report, { description: 'null: its musterd does not report.' }),
    busy: Type.Optional(enumOf(serverBusyReasons, { description: 'Why it need not answer now.' })),
  },
  { title: 'Server' },
);

export const votes = Type.Object(
  {
    voters: uint(),
    answering: uint({ description: 'The voters that answer, and are not cut off.' }),
    hasLeader: Type.Boolean({ description: 'false: etcd takes no reads and writes.' }),
  },
  { title: 'Votes' },
);

export const serversResponse = Type.Object(
  {
    isManaged: Type.Boolean({ description: 'false: the operator runs etcd.' }),
    votes,
    servers: Type.Array(server, { description: 'Sorted by name.' }),
  },
  { title: 'Servers' },
);

export const etcdMaintenanceResponse = Type.Object(
  {
    next: nullable(
      Type.Object({
        machine,
        work: enumOf(['restart', 'defragment']),
        state: enumOf(['due', 'working', 'unconfirmed', 'blocked', 'failed'], {
          description: '`unconfirmed` and `failed` wait for a POST.',
        }),
        why: nullable(reason),
      }),
      { description: 'The work that is under way, or comes next. null: none is due.' },
    ),
  },
  { title: 'EtcdMaintenance' },
);
