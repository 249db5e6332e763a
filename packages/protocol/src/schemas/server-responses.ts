import * as Type from '@sinclair/typebox';
import { unrestoredMachineReasons } from '@muster/core/recovery/server-health';
import { serverBusyReasons } from '@muster/core/recovery/servers';
import { machine, reason } from './common-responses.ts';
import {
  enumOf,
  namedObject,
  nullable,
  nullableNumber,
  nullableObject,
  nullableString,
  optionalList,
  optionalObject,
  optionalTrue,
  uint,
} from './schema.ts';

const time = (description: string) => nullableNumber(`${description}, in ms since the epoch.`);

const report = Type.Object(
  {
    machine,
    hostname: Type.String(),
    address: Type.String(),
    version: Type.String({ description: 'The version of musterd.' }),
    member: nullableObject('null: its etcd does not respond, or it runs none.', {
      version: Type.String(),
      isLearner: Type.Boolean(),
      databaseBytes: uint({ description: 'The size of the file.' }),
      usedBytes: uint({ description: 'The part of it that holds data.' }),
      quotaBytes: uint(),
    }),
    freeBytes: nullableNumber('On the disk of the state directory.'),
    certificateExpiresAt: time('When its certificates expire'),
    lacksAddress: Type.Optional(Type.Literal(true)),
    backup: optionalObject('Omitted if automatic backups are off.', {
      savedAt: time('When its newest backup was last up to date'),
      problem: Type.Optional(reason),
    }),
    fullBackupAt: Type.Optional(
      Type.Number({
        description: 'When it last sent a backup with all uploaded files, in ms since the epoch.',
      }),
    ),
    due: optionalObject('The maintenance that its member needs.', {
      work: enumOf(['restart', 'defragment']),
      problem: Type.Optional(reason),
      isForAlarm: optionalTrue('The work frees space in a full etcd.'),
    }),
    strays: optionalList(
      Type.Object({ reason: enumOf(unrestoredMachineReasons), address: Type.String() }),
      'Machines that respond to it, but cannot follow its notice.',
    ),
  },
  { title: 'ServerReport', description: 'Sizes can be off by a tenth, or by 4 MiB.' },
);

const server = namedObject('Server', {
  machine: nullable(machine, { description: 'null: a member of etcd without a known server.' }),
  name: Type.String({ description: "The host name, or else the member's name or address." }),
  address: Type.String(),
  member: nullableObject('Its member of etcd, as the asked machine sees it. null: it has none.', {
    id: nullableString('As etcdctl writes it. null: not known.'),
    isLearner: Type.Boolean({ description: 'Whether it replicates the data without a vote.' }),
    answers: Type.Boolean(),
    hasLeader: Type.Boolean(),
    version: nullable(Type.String()),
    databaseBytes: nullable(uint()),
  }),
  health: nullable(report, {
    description: "The server's own report. null: its musterd does not run, or has not reported.",
  }),
  busy: Type.Optional(
    enumOf(serverBusyReasons, { description: 'Why it is not expected to respond now.' }),
  ),
  refusesThisServer: Type.Optional(
    Type.Literal(true, {
      description: 'It says that the server that responds here was removed or revoked.',
    }),
  ),
});

export const votes = namedObject('Votes', {
  voters: uint(),
  answering: uint({ description: 'The voters that respond, and are not cut off.' }),
  hasLeader: Type.Boolean({ description: 'false: etcd takes no reads and writes.' }),
});

export const serversResponse = namedObject('Servers', {
  isManaged: Type.Boolean({
    description: 'false: etcd is external, and `servers` has only its members.',
  }),
  votes,
  servers: Type.Array(server, { description: 'Sorted by name.' }),
});

export const etcdMaintenanceResponse = namedObject('EtcdMaintenance', {
  next: nullableObject('The work that is under way, or comes next. null: none is due.', {
    machine,
    work: enumOf(['restart', 'defragment']),
    state: enumOf(['due', 'working', 'unconfirmed', 'blocked', 'failed'], {
      description:
        '`due`: it starts by itself in a moment. `unconfirmed`: it could stop a unit with `OnPartition=stop`, and waits for a `POST`. `blocked`: it waits for something else, such as a voter that is down. `failed`: no other server is maintained until a `POST` retries it.',
    }),
    why: nullable(reason),
  }),
});
