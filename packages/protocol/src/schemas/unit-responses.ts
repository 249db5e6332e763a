import * as Type from '@sinclair/typebox';
import { pendingUnitCodes, machineVerdicts } from '@muster/core/interfaces/explainer';
import { assignmentRoles } from '@muster/core/model/assignment';
import { checkStatuses } from '@muster/core/model/check-state';
import { processExitKinds } from '@muster/core/model/exit-status';
import { desiredStates } from '@muster/core/model/unit';
import { copyConditions } from '@muster/core/status/condition';
import { failedChange } from './change-responses.ts';
import {
  incrementalListFields,
  machine,
  origin,
  reason,
  revision,
  snapshotResponse,
} from './common-responses.ts';
import {
  enumOf,
  namedObject,
  nullable,
  nullableObject,
  nullableString,
  nullableUint,
  objectList,
  optionalBoolean,
  optionalList,
  optionalObject,
  optionalString,
  optionalTrue,
  optionalUint,
  stringList,
  uint,
} from './schema.ts';

const unit = Type.String({ description: 'Name of the unit.' });
const hash = Type.String({ description: 'SHA-1 of the normalised unit file, in hex.' });
const desiredState = enumOf(desiredStates, { description: 'What users asked for.' });
const project = optionalString('The project that the unit belongs to, if there is one.');
const role = enumOf(assignmentRoles, {
  description:
    '`holder` runs the unit. `successor` pulls its image before the unit moves there. `released` keeps an old instance until another machine has taken over.',
});

const failures = Type.Object(
  {
    attempts: uint({ description: 'How often the unit was moved because it had failed.' }),
    limit: nullableUint('The largest number of attempts. null: no limit.'),
    isExhausted: Type.Boolean({
      description: 'The unit is not moved any more, until somebody changes or starts it.',
    }),
    machines: stringList('Where it failed. The latest is last.'),
  },
  { title: 'Failures', description: 'Moves of a unit with `Reschedule=on-failure`.' },
);

export const unitResponse = namedObject('Unit', {
  name: unit,
  hash,
  desiredState,
  currentState: enumOf(desiredStates, {
    description:
      'As in fleet: `inactive` until a machine has carried out the latest request, then the desired state.',
  }),
  isGlobal: Type.Boolean({ description: 'It runs on all suitable machines (`Global=`).' }),
  description: nullableString('`Description=` of the unit file.'),
  machines: objectList('Sorted by machine.', { machine, role }),
  restarts: uint({
    description: 'Grows with each request to restart or stop it on all machines.',
  }),
  perMachine: Type.Record(Type.String(), Type.Object({ restarts: uint(), starts: uint() }), {
    description: 'Requests for single machines, by machine id.',
  }),
  failures: nullable(failures, { description: 'null: it was not moved for a failure.' }),
  keptOn: optionalList(machine, 'The machines that have kept an instance since a restore.'),
  project,
  home: optionalString('Only in the list: the machine with the data of a stateful unit.'),
  origin,
  revision: uint({ description: 'Changes with each change of the unit.' }),
});

export const unitsResponse = snapshotResponse('Units', {
  units: Type.Array(unitResponse, { description: 'Sorted by name.' }),
  ...incrementalListFields('the name'),
});

const exitFields = {
  code: enumOf(processExitKinds, { description: '`dumped`: killed, with a core dump.' }),
  status: uint({ description: 'The exit status, or the number of the signal.' }),
  option: optionalString('`ExecStartPre` or `ExecStartPost`, if the process is not the main one.'),
};

const check = Type.Object(
  {
    status: enumOf(checkStatuses, {
      description: '`pending`: this run has not passed yet, and `CheckStartSec=` has not elapsed.',
    }),
    hasPassed: Type.Boolean({ description: 'This run has passed at some time.' }),
    isOutdated: optionalTrue('The check has changed, and has no new result yet.'),
    isAdvisory: optionalTrue('It comes from `HealthCmd=` alone, and is only shown.'),
    fault: optionalObject('The last probe that failed. Omitted while the check passes.', {
      code: Type.String({
        description:
          '`status`, `redirect`, `timeout`, `refused`, `loopback` (refused, but open on loopback), `connection`, `exit`, `container` or `no-verdict`. Later versions may add codes.',
      }),
      question: Type.String({ description: 'For people: `GET http://10.0.0.1:8080/up`.' }),
      answer: Type.String({ description: 'For people: `500`, or `no answer in 2s`.' }),
    }),
  },
  {
    title: 'Check',
    description: 'The result of the health check, while a unit that has one is active.',
  },
);

const crash = Type.Object(
  {
    invocationId: nullableString('Identifies the run in the journal.'),
    result: Type.String({ description: "systemd's `Result` of that run." }),
    exit: Type.Optional(Type.Object(exitFields)),
    ranMs: uint({ description: 'The time from its start to its end.' }),
    upMs: uint({ description: 'The part of `ranMs` in which it was active.' }),
  },
  {
    title: 'Crash',
    description: 'The last run that has crashed since muster started the unit with this file.',
  },
);

export const unitStateResponse = Type.Object(
  {
    unit,
    machine,
    condition: enumOf(copyConditions, {
      description:
        'The state of the instance, compared with its desired state. `failed`, `flapping`, `unhealthy` (it is active, but fails its health check), `ended` (it should stay up, but has exited without an error) and `unknown` (it ended while musterd was not running) are problems. `skipped`: a condition of its unit file is not met. `idle`: it is only loaded. Later versions may add values.',
    }),
    loadState: Type.String({ description: '`LoadState` of org.freedesktop.systemd1(5).' }),
    activeState: Type.String({ description: '`ActiveState` of org.freedesktop.systemd1(5).' }),
    subState: Type.String({ description: '`SubState` of org.freedesktop.systemd1(5).' }),
    result: nullableString(
      "How the last run ended: systemd's `Result`, or the result of its start job. `start-limit-hit` also where systemd gave up and shows the result of the last run.",
    ),
    exit: nullableObject('How the process that made a service fail has ended. null: none did.', {
      ...exitFields,
      text: Type.String({ description: 'As systemctl(1) shows it: `203/EXEC`.' }),
    }),
    flapping: nullableUint(
      'Restarts within 10 minutes that nobody asked for, if there were at least 5 at the last report.',
    ),
    isFenced: Type.Optional(
      Type.Boolean({
        description:
          'muster has stopped the instance, because its machine could not renew its lease. It is `restarting`.',
      }),
    ),
    check: Type.Optional(check),
    crash: Type.Optional(crash),
    port: optionalUint("The instance's port for `Ports=auto`."),
    kept: optionalObject(
      'Set if the instance is from before a restore, and muster leaves it alone.',
      {
        desiredState: enumOf(['loaded', 'launched'], {
          description: 'The desired state of its last assignment.',
        }),
      },
    ),
    pulling: optionalString('The image that the unit waits for.'),
    fetching: optionalObject('The files that the unit waits for.', {
      path: Type.String({ description: 'Their destination, or a relative path.' }),
      bytes: uint(),
      totalBytes: uint(),
    }),
    awaitsData: optionalObject('The unit waits, because its machine lacks its data.', {
      unit: Type.String({ description: 'The unit to name in `data restore`.' }),
      needsRestore: Type.Optional(
        Type.Literal(true, { description: 'Absent while the machine looks for snapshots.' }),
      ),
    }),
    problem: nullableString('Why muster could not carry out the assignment. null: it could.'),
    problemDetails: optionalObject('The problem for programs, if it has a code.', {
      code: enumOf(
        ['credential-not-set', 'files-unavailable', 'files-no-space', 'files-replaced'],
        {
          description: 'Later versions may add codes.',
        },
      ),
      credential: optionalString('With `credential-not-set`: the secret that the unit waits for.'),
    }),
    failure: nullableString(
      'Everything that is wrong, in one phrase for people. null: nothing is.',
    ),
    since: Type.Number({ description: 'When this active state began, in ms since the epoch.' }),
    hash,
    isCurrent: Type.Boolean({
      description: 'false: this state is from before the latest request.',
    }),
  },
  { title: 'UnitState', description: 'What systemd says of a unit on one machine.' },
);

export const unitStatesResponse = snapshotResponse('States', {
  states: Type.Array(unitStateResponse, { description: 'Sorted by unit and machine.' }),
  ...incrementalListFields('`UNIT MACHINE`'),
  pending: objectList('Units that should run, but are on no reachable machine. Sorted by unit.', {
    unit,
    machine: nullableString('The unreachable machine that has the unit. null: none has it.'),
    code: enumOf(pendingUnitCodes, {
      description:
        'The reason for programs. `placing`: the unit is about to be placed. Later versions may add codes.',
    }),
    reason,
  }),
});

export const unitDetailResponse = namedObject('UnitDetail', {
  ...unitResponse.properties,
  file: nullableString('The text of the unit file. null: it is missing in etcd.'),
  options: objectList('The options of the unit file, in its order.', {
    section: Type.String(),
    name: Type.String(),
    value: Type.String(),
  }),
  assignments: objectList("The leader's assignments. Sorted by machine.", {
    machine,
    role,
    hash,
    desiredState: enumOf(['loaded', 'launched']),
    restarts: uint(),
    starts: uint(),
    reason,
    heldBack: optionalString(
      'Only while an update of the unit has failed: which file it has, and why.',
    ),
    revision: uint(),
  }),
  states: Type.Array(unitStateResponse, { description: 'Sorted by machine.' }),
});

export const unitWriteResult = namedObject('UnitResult', {
  name: unit,
  result: enumOf(['created', 'updated', 'unchanged', 'conflict'], {
    description: '`conflict`: others kept changing the unit, and nothing was written.',
  }),
  revision: uint({ description: 'The etcd revision of the write, or 0 for a conflict.' }),
  hash,
  desiredState,
  isGlobal: Type.Boolean(),
  project,
  isNewContent: Type.Boolean({ description: 'Whether the unit file has changed.' }),
  isRolling: optionalTrue('The unit is part of the requested rolling update.'),
  failedChange: Type.Optional(failedChange),
  getsGoodFile: optionalBoolean('With `failedChange`: the unit runs its last working version.'),
  warnings: stringList('One sentence each.'),
});

const isHeld = optionalTrue('The request takes effect when the restore is accepted.');

export const unitsWrittenResponse = namedObject('UnitsWritten', {
  revision: uint({ description: 'The highest etcd revision of all results.' }),
  units: Type.Array(unitWriteResult, { description: 'In the order of the request.' }),
  isHeld,
});

export const destroyResult = namedObject('DestroyResult', {
  name: unit,
  result: enumOf(['destroyed', 'absent', 'conflict'], {
    description: '`absent`: there was no such unit.',
  }),
  revision: uint({ description: 'The etcd revision of the write, or 0 if nothing was written.' }),
  project,
  isSticky: optionalTrue('A unit of the same name returns to its machine.'),
});

export const unitsDestroyedResponse = namedObject('UnitsDestroyed', {
  revision: uint({ description: 'The highest etcd revision of all results.' }),
  units: Type.Array(destroyResult, { description: 'In the order of the request.' }),
  isHeld,
});

const explanation = namedObject('Explanation', {
  unit,
  status: enumOf(['placed', 'pending', 'inactive', 'template', 'unreadable'], {
    description:
      '`placed`: a reachable machine has the unit. `pending`: it should run, but none has it. `unreadable`: one of its records cannot be parsed.',
  }),
  reason: Type.String({
    description:
      "One sentence about the unit. The responding musterd decides with the leader's code, but does not know how long a machine has been unreachable, so it may say what happens once that has lasted long enough.",
  }),
  notes: stringList('Further remarks, one sentence each.'),
  machines: objectList(
    'Reachable machines, and unreachable ones that have the unit. Sorted by ID.',
    {
      machine,
      verdict: enumOf(machineVerdicts, { description: 'How the machine relates to the unit.' }),
      reason,
      blockedBy: optionalString('The unit that is in the way there.'),
      scarce: optionalString('The option that asks for more than other units have left.'),
    },
  ),
});

export const placementExplainResponse = snapshotResponse('ExplanationAnswer', {
  ...explanation.properties,
});

const { revision: _, ...plannedResult } = unitWriteResult.properties;

export const unitsDryRunResponse = namedObject('UnitsPlanned', {
  revision,
  units: objectList(
    'In the order of the request. The explanation of a placed unit lists only its own machines.',
    { ...plannedResult, explanation },
  ),
  others: objectList('Other units that would move. Sorted by unit.', {
    unit,
    leaves: stringList('Machines that it would leave.'),
    takes: stringList('Machines that would take it.'),
    reason,
  }),
});
