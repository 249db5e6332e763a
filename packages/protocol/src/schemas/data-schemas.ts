import * as Type from '@sinclair/typebox';
import { dataCopyKinds } from '@muster/core/data/copies';
import { dataLosses, wayBackCodes } from '@muster/core/data/way-back';
import {
  dataOperationKinds,
  dataOperationPhases,
  dataOperationResults,
} from '@muster/core/model/data-operation';
import { backupMethods } from '@muster/core/options/backup';
import { machine, snapshotResponse } from './common-responses.ts';
import { switchParameter } from './queries.ts';
import { machineId } from './requests.ts';
import {
  enumOf,
  namedObject,
  namedRequest,
  nullable,
  nullableObject,
  nullableString,
  nullableUint,
  objectList,
  optionalString,
  optionalUint,
  stringList,
  uint,
} from './schema.ts';

export const dataBackupsResponse = snapshotResponse('DataBackups', {
  backups: Type.Array(
    Type.Object({
      unit: Type.String({ description: 'A unit with `Backup=`.' }),
      project: nullable(Type.String()),
      calendar: Type.String(),
      method: enumOf(backupMethods, { description: 'A `live` copy may be inconsistent.' }),
      lastSuccess: nullable(uint({ description: 'When it began, in ms since the epoch.' })),
      result: nullable(Type.String({ description: 'Of the latest run, as in `/v1/timers`.' })),
      units: stringList('The units that share its machine and its backup, including itself.'),
      omitted: stringList('Their data that the backup leaves out.'),
      stopped: stringList('The units that are stopped for a copy now.'),
      faults: stringList(
        'Any of `failed`, `unverified`, `damaged`, `vanished` and `inconsistent`.',
      ),
    }),
  ),
});

export const leftDataResponse = snapshotResponse('LeftData', {
  entries: objectList('One for each unit and machine that it has left.', {
    unit: Type.String(),
    machine,
    hostname: nullable(Type.String()),
    at: uint({ description: 'When it left, in ms since the epoch.' }),
    paths: stringList('The directories and volumes.'),
  }),
});

export const metadataPlanResponse = namedObject('MetadataPlan', {
  warnings: objectList('The units that would stop or lose their data.', {
    unit: Type.String(),
    message: Type.String(),
  }),
});

export const dataRestoreQuery = Type.Object({
  machine: Type.Optional(machine),
  repeat: switchParameter("`true`: the unit's own unfinished operation is no obstacle."),
});

export const dataRestorePlanResponse = Type.Object({
  machine,
  from: nullableObject('The present machine that has the units now.', {
    id: machine,
    hostname: Type.String(),
  }),
  units: stringList('The units that are stopped for the restore.'),
  launched: stringList('Those of them that are launched.'),
  loaded: stringList('Those of them that are loaded.'),
  sticky: stringList('Those of them that get a pin.'),
  directories: stringList('The directories that are backed up.'),
  omitted: stringList('The other data of the units.'),
  finishedJobs: objectList('The jobs of the project with `Once=yes`, which do not run again.', {
    unit: Type.String(),
    at: Type.Number({ description: 'When its version was applied, in ms since the epoch.' }),
  }),
  images: objectList('The images of `DiskMax=`, by mount point.', {
    path: Type.String(),
    bytes: uint(),
  }),
  restoreCommand: nullable(Type.String()),
});

export const wayBackResponse = namedObject('WayBack', {
  steps: objectList('Alternatives, of which the first one loses least.', {
    code: enumOf(wayBackCodes),
    command: nullableString('Null if there is nothing to do.'),
    price: Type.Object({
      loses: enumOf(dataLosses, {
        description: '`newer-writes`: what was written after `since`. `unknown`: perhaps more.',
      }),
      since: nullable(Type.Number({ description: 'In ms since the epoch.' })),
    }),
    text: Type.String({ description: 'What the step does and costs.' }),
    copy: optionalString('The id of the copy that the unit would get.'),
  }),
});

const restoreOptions = {
  source: Type.Optional(
    Type.Object(
      {
        unit: Type.String({ pattern: '^\\w[\\w.@-]*\\.service$', maxLength: 255 }),
        project: Type.String({ pattern: '^\\w[\\w.-]*$', maxLength: 255 }),
      },
      {
        description: 'For a restore: the unit whose repository has the snapshot, if it is another.',
      },
    ),
  ),
  partial: Type.Optional(
    Type.Boolean({ description: 'A restore goes on without the files that cannot be read.' }),
  ),
};

const dataOperation = namedObject('DataOperation', {
  unit: Type.String(),
  kind: enumOf(dataOperationKinds),
  requestedAt: uint({ description: 'A revision that tells the operations of one unit apart.' }),
  by: Type.String(),
  at: nullableUint('When it was requested, in ms since the epoch.'),
  from: nullableString('The machine that a move takes the data from.'),
  to: machine,
  snapshot: nullableString('The snapshot of a restore, or `empty`.'),
  ...restoreOptions,
  phase: enumOf(dataOperationPhases, {
    description: 'It can be canceled in `copying`, and a move also in `stopped`.',
  }),
  units: stringList('The units that share the machine.'),
  launched: stringList('The units that it has stopped, and launches at its end.'),
  loaded: stringList('The units that a restore has unloaded, and only loads again.'),
  oldData: stringList('The paths under which a move has left the data on `from`.'),
  undo: Type.Optional(
    Type.Boolean({ description: 'It returns to the data from before a restore.' }),
  ),
  oldDataOn: optionalString(
    'The machine with the data from before, if the units can go back there.',
  ),
  startFailed: Type.Optional(
    Type.Boolean({ description: 'It has ended with launched units that have not come up.' }),
  ),
  canUndo: Type.Optional(
    Type.Boolean({
      description: '`data-undo` can return to the data that this restore has replaced.',
    }),
  ),
  restoredAt: optionalUint(
    'With `canUndo`: when that restore was requested. An operation that came to nothing may have followed it.',
  ),
  copy: optionalString('The id of the copy that it goes back to.'),
  messages: stringList('The steps and warnings so far.'),
  bytes: nullableUint('How much the current step has transferred.'),
  waitsFor: nullableString('Why it makes no progress.'),
  result: nullable(enumOf(dataOperationResults), {
    description:
      'Null while the leader works on it. With a result and another phase than `over`, it has to be repeated or ended by force.',
  }),
  error: nullable(Type.String()),
});

export const dataOperationsResponse = snapshotResponse('DataOperations', {
  operations: Type.Array(dataOperation),
});

export const dataOperationRequest = namedRequest('DataOperationRequest', {
  kind: enumOf(dataOperationKinds),
  machine: machineId,
  snapshot: Type.Optional(
    Type.String({
      pattern: '^(?:[0-9a-f]{64}|empty)$',
      description: 'For a restore: the full id of a snapshot, or `empty`.',
      fault: () => 'must be the full id of a snapshot, or "empty"',
    }),
  ),
  ...restoreOptions,
  timeoutMs: optionalUint('Limits each wait for units, but not the copying.'),
});

export const dataOperationStoredResponse = Type.Object({
  revision: uint(),
  operation: nullable(dataOperation, {
    description: 'Null if the unit of a move is on that machine already.',
  }),
});

export const dataOperationQuery = Type.Object({
  skipStartCheck: switchParameter(
    '`true`: it ends once the units are launched, and does not go back if they fail.',
  ),
});

export const dataOperationCancelQuery = Type.Object({
  force: switchParameter(
    '`true`: ends it at once, and leaves the units and their data as they are.',
  ),
});

const dataCopy = namedObject('DataCopy', {
  unit: Type.String(),
  id: Type.String({
    description: '`HOSTNAME:NAME`, which selects it among the copies of its unit.',
  }),
  kind: enumOf(dataCopyKinds, {
    description: '`moved` by a move, `replaced` by other data, or `left` under its usual name.',
  }),
  machine,
  hostname: Type.String(),
  reachable: Type.Boolean(),
  complete: Type.Boolean({ description: 'False if it is half restored or half removed.' }),
  paths: stringList('Its directories and disk images.'),
  writtenAt: nullableUint('When it was last modified, in ms since the epoch, once it is measured.'),
  bytes: nullableUint('Its size on disk, once it is measured.'),
  price: Type.String({ description: 'A sentence that says what going back to it gives up.' }),
  doubt: nullableString(
    'Why it may be the only complete copy, as when the machine with the present data is down.',
  ),
});

export const dataCopiesResponse = snapshotResponse('DataCopies', {
  copies: Type.Array(dataCopy),
  snapshots: objectList(
    'The snapshot that a restore takes, for the units with copies where it is known.',
    {
      unit: Type.String(),
      id: Type.String(),
      at: uint({ description: 'In ms since the epoch.' }),
    },
  ),
});

export const dataCopyQuery = Type.Object({
  copy: Type.String({ maxLength: 400, description: 'An id from `/v1/data-copies`.' }),
});

export const dataCopyRemovedResponse = Type.Object({ copy: Type.String() });
