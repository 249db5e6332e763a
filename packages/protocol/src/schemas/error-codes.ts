import * as Type from '@sinclair/typebox';
import { namedObject, nullableUint, optionalList, optionalString, optionalUint } from './schema.ts';

/** The codes of errors, each with its HTTP status and its meaning. */
export const errorCodes = {
  'invalid-input': [400, 'A field or parameter is invalid. The message says what was expected.'],
  'unit-file-syntax': [400, 'A unit file cannot be parsed.'],
  'unit-file': [400, 'An option of a unit file is wrong.'],
  template: [400, 'A template cannot be started.'],
  'files-mismatch': [400, 'The content of a file does not match its manifest.'],
  forbidden: [
    403,
    'The role, the certificate or the token does not allow it, or this is a worker.',
  ],
  'not-found': [
    404,
    'There is no such unit, project, revision, upload, secret, token or certificate.',
  ],
  'no-such-path': [404, 'The API has no such path.'],
  method: [
    405,
    'The path does not support this method. The header `Allow` lists those that it does.',
  ],
  'other-content': [409, 'The unit exists with another file, and `replace` is not set.'],
  'content-missing': [409, 'The unit file is missing in etcd. Submit it again.'],
  'tree-missing': [
    409,
    'The cluster lacks files of an upload. Ask which are missing, and upload them.',
  ],
  confined: [409, 'The unit takes a name, port, host or something else from a sandboxed project.'],
  conflict: [409, 'Concurrent requests keep changing the same record. Retry.'],
  'not-launched': [409, 'Only a launched unit can be restarted on single machines.'],
  'change-failed': [409, 'A rolling restart would spread the file of a failed update.'],
  'not-on-machine': [409, 'The unit is not on one of the machines.'],
  'not-placed': [409, 'The unit is not on any machine.'],
  'several-machines': [409, 'The unit is on several machines. Choose one with `machine`.'],
  'machine-present': [409, 'Only an unreachable machine can be removed or replaced.'],
  'older-version': [409, 'The musterd of a machine is too old, and would ignore the request.'],
  'not-now': [
    409,
    'A move, maintenance or the acceptance of a restore is not possible now. The message says why.',
  ],
  'restore-held': [409, 'The cluster was restored, and no unit changes before `accept`.'],
  kept: [409, 'The unit is unmanaged and has another file, and `replace` is not set.'],
  'in-use': [409, 'The secret or the limits are still in use.'],
  'leaves-data': [409, 'A unit is stateful, and `leaveData` is not set.'],
  refused: [
    409,
    'The request would take units or hosts from others, destroy too many units, or exceed a limit.',
  ],
  'stale-plan': [
    409,
    'The project, plan or restore has changed since the one that the request names.',
  ],
  'no-authority': [409, 'The cluster was set up by hand, and issues no certificates.'],
  'own-etcd': [409, 'The cluster has an external etcd.'],
  'clock-skew': [409, 'The clock of the machine differs by more than 5 minutes.'],
  compacted: [410, 'These events are no longer kept. `oldest` says where to continue.'],
  'too-large': [413, 'The body is too large.'],
  'content-type': [415, 'The body does not have the content type that the operation takes.'],
  'over-budget': [429, 'The deployers of a project have used up their hourly budget.'],
  'too-many-attempts': [429, 'This address has sent ten wrong tokens within a minute.'],
  internal: [500, 'A bug in musterd. Its log has the details.'],
  'machine-unreachable': [502, 'The machine to which the request was forwarded does not respond.'],
  'machine-absent': [502, 'The machine that is needed has lost its lease.'],
  'systemd-refused': [502, 'systemd refused the request.'],
  'store-unavailable': [503, 'etcd does not respond.'],
  'store-untrusted': [
    503,
    'etcd was wiped, restored or replaced, and this machine does not trust it.',
  ],
  'systemd-unavailable': [503, 'systemd does not respond.'],
  'too-many-streams': [503, 'This musterd serves as many streams as it can.'],
  busy: [503, 'Other large requests, transfers or joins are in progress. Retry.'],
  'no-keeper': [503, 'No machine that stores replicas of uploads could be reached for 15 s.'],
  'files-few-copies': [
    503,
    'No second replica was made within a minute plus a second per MB and per 1,000 files.',
  ],
  'machine-refused': [503, 'Another machine has the machine-id of this one.'],
  'store-full': [507, 'etcd has reached its quota. Only requests that remove something work.'],
  'files-no-space': [507, 'The machine that stores the replica has no room for the files.'],
} as const satisfies Readonly<Record<string, readonly [status: number, meaning: string]>>;

export type ErrorCode = keyof typeof errorCodes;

export const errorResponse = namedObject('Error', {
  error: Type.Object({
    code: Type.String({ description: 'A stable code for programs.' }),
    message: Type.String({ description: 'One sentence for people.' }),
    units: optionalList(
      Type.Object({
        name: Type.String(),
        code: Type.String(),
        message: Type.String({ description: 'A sentence that names the unit.' }),
        reason: Type.String({ description: 'The same without the unit and the line.' }),
        line: nullableUint('Line of the unit file, from 1.'),
        rule: optionalString('The sandbox rule that the unit breaks.'),
      }),
      'The units of the request that are refused.',
    ),
    oldest: optionalUint('With `compacted`: the etcd revision to resume after.'),
  }),
});
