import * as Type from '@sinclair/typebox';
import { restoreAcceptanceOutcomes, restoreHoldStates } from '@muster/core/recovery';
import { machine, revision, silentSince } from './common-responses.ts';
import { machineId, unitName } from './requests.ts';
import {
  enumOf,
  nullable,
  nullableString,
  optionalTrue,
  strictObject,
  stringList,
} from './schema.ts';

const time = Type.Number({ description: 'In ms since the epoch.' });
const hash = Type.String({ description: 'SHA-1 of the normalised unit file, in hex.' });

const copy = Type.Object({
  unit: Type.String(),
  machine: nullable(machine, { description: 'null: the leader has yet to choose one.' }),
  outcome: enumOf(restoreAcceptanceOutcomes, {
    description:
      '`kept-…`: the copy is left alone, because the cluster lacks the unit, has another text, has it stopped, or has it elsewhere. `follows`: the unit is assigned to where it runs. `waits`: it can only run on a machine that is not back. `stops`: it was stopped, unloaded or destroyed during the hold.',
  }),
  kept: Type.Optional(
    Type.Object(
      { hash, desiredState: enumOf(['loaded', 'launched']) },
      { description: 'What the machine keeps. Absent: it keeps no copy.' },
    ),
  ),
  isDown: optionalTrue('The kept copy does not run.'),
  isReleased: optionalTrue('The copy is released, so the records of the cluster win.'),
  mayRunAgain: optionalTrue(
    'A job with `Once=yes`. If it has run since the backup, it runs twice.',
  ),
  mayHaveOldData: optionalTrue(
    'A sticky unit. If it has moved since the backup, it starts with old data.',
  ),
});

export const restoreStatusResponse = Type.Object(
  {
    revision,
    restore: nullable(
      Type.Object({
        id: Type.String(),
        savedAt: time,
        at: time,
        hold: enumOf(restoreHoldStates, {
          description: '`accepted`: the leader is ending the hold.',
        }),
      }),
      { description: 'null: muster has never restored this cluster.' },
    ),
    copies: Type.Array(copy, {
      description: 'During the hold: what its end will do. Later: the kept copies. Sorted by unit.',
    }),
    missing: stringList('During the hold: the machines that are not back.'),
    cordoned: stringList('During the hold: the machines that the backup has cordoned or draining.'),
    rollouts: stringList('During the hold: the projects whose rollout will go on.'),
    undone: Type.Optional(
      stringList('During the hold: the projects that were undone or destroyed in it.'),
    ),
    rolling: Type.Optional(
      stringList('During the hold: the units that a rolling change will restart.'),
    ),
    hostnames: Type.Record(Type.String(), Type.String(), { description: 'By machine id.' }),
    refusal: nullableString('Why the restore cannot be accepted now.'),
    silentSince,
  },
  { title: 'Restore' },
);

/** The preview that the operator has confirmed. The request is refused if more would happen now. */
export const acceptRestoreRequest = strictObject(
  {
    restore: Type.String({ description: 'The id of the restore.' }),
    missing: Type.Array(machineId, { description: 'The machines that may count as lost.' }),
    starting: Type.Array(unitName, { description: 'The units that may be started.' }),
  },
  { title: 'AcceptRequest' },
);

export const restoreAcceptedResponse = Type.Object({ revision }, { title: 'Accepted' });

export const releaseKeptCopiesRequest = strictObject(
  { copies: Type.Array(strictObject({ unit: unitName, machine: machineId })) },
  { title: 'ReleaseRequest' },
);

export const keptCopiesReleasedResponse = Type.Object(
  {
    copies: Type.Array(Type.Object({ unit: Type.String(), machine }), {
      description: 'Those of the request that were kept.',
    }),
  },
  { title: 'Released' },
);

export const keptUnitFilesResponse = Type.Object(
  { files: Type.Array(Type.Object({ unit: Type.String(), hash, text: Type.String() })) },
  { title: 'KeptFiles', description: 'Also has units that the machine no longer keeps.' },
);
