import * as Type from '@sinclair/typebox';
import {
  accessRoles,
  causeCodes,
  desiredStates,
  packingStrategies,
  rebalanceEndReasons,
} from '@muster/core';
import { machine, origin, reason, revision, silentSince } from './common-responses.ts';
import { absentMachine, brakeResponse } from './machine-responses.ts';
import { move, plannedMove } from './move-responses.ts';
import {
  enumOf,
  nullable,
  nullableString,
  optionalString,
  optionalUint,
  stringList,
  uint,
} from './schema.ts';
import { votes } from './server-responses.ts';

export const versionResponse = Type.Object(
  {
    version: Type.String(),
    machine,
    hostname: Type.String(),
    role: Type.Optional(enumOf(accessRoles, { description: 'The role of the caller.' })),
    project: optionalString('The project of a deployer.'),
    standing: optionalString('The state of this musterd in one line for people.'),
  },
  { title: 'Version' },
);

export const schedulerPolicyResponse = Type.Object(
  {
    placement: enumOf(packingStrategies, {
      description:
        'Which of equally suitable machines gets a unit: the least loaded (`spread`) or the fullest (`pack`).',
    }),
    rebalance: enumOf(['manual', 'auto'], {
      description: '`auto`: a rebalance starts when a machine has joined.',
    }),
    origin: nullable(origin, { description: 'null: these are the defaults.' }),
  },
  { title: 'Policy' },
);

export const rebalanceResponse = Type.Object(
  {
    origin,
    limit: nullable(uint(), { description: 'The largest number of moves. null: no limit.' }),
    atOnce: uint({ description: 'How many moves may be under way at once.' }),
    moved: uint({ description: 'How many moves are complete.' }),
    moves: Type.Array(move, { description: 'The moves that are under way.' }),
    end: nullable(
      Type.Object({
        type: enumOf(rebalanceEndReasons, {
          description: '`failed`: a unit failed or ended on its new machine.',
        }),
        reason,
      }),
      { description: 'Why no more moves begin. null: more do.' },
    ),
  },
  { title: 'Rebalance' },
);

const rebalance = nullable(rebalanceResponse, {
  description: 'null: none is under way, and none has failed.',
});

export const rebalanceStatusResponse = Type.Object(
  { revision, rebalance, silentSince },
  { title: 'RebalanceStatus' },
);

export const rebalanceBegunResponse = Type.Object(
  {
    revision,
    result: enumOf(['begun', 'nothing'], {
      description: '`nothing`: there is nothing to move.',
    }),
    rebalance,
  },
  { title: 'RebalanceBegun' },
);

export const rebalanceStoppedResponse = Type.Object(
  {
    revision,
    result: enumOf(['ending', 'cleared', 'none'], {
      description:
        '`ending`: the moves under way are completed. `cleared`: a failed one is removed.',
    }),
  },
  { title: 'RebalanceStopped' },
);

export const rebalancePlanResponse = Type.Object(
  {
    revision,
    obstacle: nullableString('Why no move can begin now. null: one can.'),
    moves: Type.Array(plannedMove, {
      description: 'In the order in which the leader would make them.',
    }),
    silentSince,
  },
  { title: 'RebalancePlan' },
);

export const clusterResponse = Type.Object(
  {
    id: Type.String({ description: 'Random, given when the cluster was created.' }),
    revision,
    leader: nullable(
      Type.Object({
        machine,
        hostname: optionalString('Absent: it is not known.'),
        apiUrl: nullableString('null: it has no TCP listener.'),
      }),
      { description: 'The machine whose musterd places units. null: there is none.' },
    ),
    counts: Type.Object({
      machines: uint(),
      away: uint({ description: 'Machines whose musterd was stopped on purpose.' }),
      closed: optionalUint('Machines that are cordoned or drained.'),
      units: Type.Object(
        { inactive: uint(), loaded: uint(), launched: uint() },
        { description: `By desired state: ${desiredStates.join(', ')}.` },
      ),
      assignments: uint(),
      states: uint(),
      failed: uint({ description: 'Units that have failed on at least one machine.' }),
      flapping: uint({ description: 'Units that restart again and again on some machine.' }),
      unhealthy: optionalUint('Units that fail their check on some machine. Absent: none.'),
      routes: optionalUint('The rows of `/v1/routes`. Absent: none.'),
    }),
    policy: schedulerPolicyResponse,
    rebalance,
    brake: brakeResponse,
    absent: Type.Array(absentMachine, { description: 'Sorted by id.' }),
    corrupt: Type.Array(Type.Object({ key: Type.String(), problem: Type.String() }), {
      description: 'Records of the store that cannot be parsed, by key.',
    }),
    problems: Type.Array(Type.Object({ unit: Type.String(), machine, problem: Type.String() }), {
      description: 'What muster could not carry out, by unit and machine.',
    }),
    rolling: Type.Optional(
      Type.Array(
        Type.Object({
          group: Type.String({ description: 'A template, or a unit that is no instance.' }),
          waiting: uint({ description: 'How many copies wait for their turn.' }),
          of: uint({ description: 'How many copies are changed in turns.' }),
          why: nullable(reason, { description: 'What the first of them waits for.' }),
        }),
        { description: 'Rolling changes in which copies wait, if there are any. Sorted.' },
      ),
    ),
    hostsProblems: Type.Optional(
      Type.Array(Type.Object({ machine, hostname: Type.String(), problem: Type.String() }), {
        description: 'Machines that cannot write names to their hosts file, if there are any.',
      }),
    ),
    ignoredByOlder: optionalString(
      'Set if `olderMachines` would ignore credentials, `Sticky=` or `Once=`.',
    ),
    olderMachines: Type.Optional(
      Type.Array(machine, {
        description:
          'Machines whose musterd would ignore the cordons, drains or moves that are stored, if it became the leader.',
      }),
    ),
    silentSince,
  },
  { title: 'Cluster' },
);

const cause = Type.Object(
  {
    code: enumOf(causeCodes, { description: 'Later versions may add codes.' }),
    key: Type.String({ description: 'Identifies the cause as long as it lasts. Do not parse it.' }),
    title: reason,
    why: Type.String({ description: 'For people. It can have several lines.' }),
    remedy: optionalString('What a person can do about it.'),
    units: stringList('The first 20 units that it concerns.'),
    unitCount: uint({ description: 'How many units it concerns.' }),
    machines: Type.Array(machine, { description: 'The first 20 machines that it concerns.' }),
    project: optionalString('The project whose rollout it stops.'),
    since: nullable(Type.Number(), { description: 'In ms since the epoch. null: not known.' }),
    example: Type.Optional(
      Type.Object(
        { unit: Type.String(), machine, since: Type.Number() },
        { description: 'A copy whose journal can say more, and the begin of its state.' },
      ),
    ),
  },
  { title: 'Cause', description: 'One thing that is wrong.' },
);

export const clusterProblemsResponse = Type.Object(
  {
    revision,
    total: uint({ description: 'How many causes there are. 0: all is well.' }),
    causes: Type.Array(cause, { description: 'The first 100, the most general one first.' }),
    votes: Type.Optional(votes),
    silentSince,
  },
  { title: 'Causes' },
);
