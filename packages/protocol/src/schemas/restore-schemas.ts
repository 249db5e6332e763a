import * as Type from '@sinclair/typebox';
import { restoreAcceptanceOutcomes } from '@muster/core/acceptance/preview';
import { restoreHoldStates } from '@muster/core/recovery/restore';
import { machine, revision, snapshotResponse, time } from './common-responses.ts';
import { machineId, unitName } from './requests.ts';
import {
  enumOf,
  namedObject,
  namedRequest,
  nullable,
  nullableObject,
  nullableString,
  objectList,
  optionalList,
  optionalObject,
  optionalStringList,
  optionalTrue,
  strictObject,
  stringList,
} from './schema.ts';

const hash = Type.String({ description: 'SHA-1 of the normalised unit file, in hex.' });

const copy = Type.Object({
  unit: Type.String(),
  machine: nullable(machine, { description: 'null: the leader has yet to choose one.' }),
  outcome: enumOf(restoreAcceptanceOutcomes, {
    description:
      '`kept-…`: the instance is left alone, because the backup lacks the unit, has another file, has it stopped, or has it elsewhere. `follows`: the unit is assigned to where it runs. `waits`: it can only run on a machine that is not back. `stops`: it was stopped, unloaded or destroyed during the pause.',
  }),
  kept: optionalObject('What the machine keeps, if it keeps an instance.', {
    hash,
    desiredState: enumOf(['loaded', 'launched']),
  }),
  isDown: optionalTrue('The unmanaged instance does not run.'),
  isReleased: optionalTrue("The instance is released, so the cluster's records apply to it."),
  mayRunAgain: optionalTrue(
    'A job with `Once=yes`. If it has run since the backup, it runs twice.',
  ),
  mayHaveOldData: optionalTrue(
    'A stateful unit that may have moved since the backup. It then starts with old data.',
  ),
});

const stickyData = Type.Object({
  unit: Type.String(),
  machine,
  inBackup: nullable(machine, { description: 'Its machine in the backup, if it has one.' }),
  follows: Type.Boolean({ description: 'false: the unit stays, because it runs on the old data.' }),
});

const keptCredential = Type.Object({
  name: Type.String(),
  machines: stringList('The machines that keep a newer value. The first one has the newest.'),
  isInBackup: Type.Boolean(),
});

const revocations = optionalObject('During the pause: the revocations since the backup.', {
  carried: stringList('The names that the restore has revoked again.'),
  reported: stringList('The names that are revoked according to workers only, and so were not.'),
  isComplete: Type.Boolean({ description: 'Whether a server knew the revocations.' }),
});

export const restoreStatusResponse = snapshotResponse('Restore', {
  restore: nullableObject('null: muster has never restored this cluster.', {
    id: Type.String(),
    savedAt: time,
    at: time,
    isTrial: optionalTrue('The cluster comes from `restore --trial`.'),
    hold: enumOf(restoreHoldStates, {
      description: 'The state of the scheduling pause. `accepted`: the leader is ending it.',
    }),
  }),
  copies: Type.Array(copy, {
    description:
      'During the pause: the instances that differ from the backup. Later: the unmanaged ones. Sorted by unit.',
  }),
  missing: stringList('During the pause: the machines that are not back, and will count as lost.'),
  cordoned: stringList(
    'During the pause: the machines that are cordoned or draining in the backup.',
  ),
  rollouts: stringList('During the pause: the projects whose rollout will continue.'),
  undone: optionalStringList(
    'During the pause: the projects that were rolled back or destroyed in it.',
  ),
  rolling: optionalStringList('During the pause: the units that a rolling update will restart.'),
  stickyData: optionalList(
    stickyData,
    'During the pause: the stateful units whose data are not where the backup says.',
  ),
  jobs: optionalStringList(
    'During the pause: the jobs with `Once=yes` whose last run is forgotten.',
  ),
  revocations,
  credentials: optionalList(
    keptCredential,
    'The secrets that are newer on machines than in the backup.',
  ),
  withOldKeys: optionalStringList(
    'The IDs of the machines that have not joined since `--new-keys`.',
  ),
  hostnames: Type.Record(Type.String(), Type.String(), { description: 'By machine ID.' }),
  refusal: nullableString('Why the restore cannot be accepted now.'),
});

/** The preview that the operator has confirmed. The request is refused if more would happen now. */
export const acceptRestoreRequest = namedRequest('AcceptRequest', {
  restore: Type.String({ description: 'The id of the restore.' }),
  missing: Type.Array(machineId, { description: 'The machines that may count as lost.' }),
  starting: Type.Array(unitName, {
    description:
      'The units that may be started: those with the outcome `starts`, `starts-elsewhere` or `waits`.',
  }),
});

export const restoreAcceptedResponse = namedObject('Accepted', { revision });

export const releaseKeptCopiesRequest = namedRequest('ReleaseRequest', {
  copies: Type.Array(strictObject({ unit: unitName, machine: machineId })),
  credentials: optionalStringList(
    "Secrets that go back to the backup's value, which restarts their units.",
  ),
});

export const keptCopiesReleasedResponse = namedObject('Released', {
  copies: objectList('The instances of the request that were unmanaged.', {
    unit: Type.String(),
    machine,
  }),
});

export const keptUnitFilesResponse = Type.Object(
  { files: Type.Array(Type.Object({ unit: Type.String(), hash, text: Type.String() })) },
  { title: 'KeptFiles', description: 'The list also has units that the machine no longer keeps.' },
);
