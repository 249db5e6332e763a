import * as Type from '@sinclair/typebox';
import { nullable, optionalString, optionalUint, uint } from './schema.ts';

/** The codes of errors, each with its HTTP status and its meaning. */
export const errorCodes = {
  'invalid-input': [400, 'The message names the field and what belongs there.'],
  'unit-file-syntax': [400, 'A unit file cannot be parsed.'],
  'unit-file': [400, 'An option of a unit file is wrong.'],
  template: [400, 'A template cannot be started.'],
  'files-mismatch': [400, 'A file has other bytes than its manifest says.'],
  forbidden: [
    403,
    'The role, the certificate or the token does not allow it, or this is a worker.',
  ],
  'not-found': [
    404,
    'There is no such unit, project, revision, tree, credential, token or certificate.',
  ],
  'no-such-path': [404, 'There is no such route.'],
  method: [405, 'The header `Allow` lists the methods of the route.'],
  'other-content': [409, 'The unit exists with another file, and `replace` is not set.'],
  'content-missing': [409, 'The unit file is missing in the store. Submit it again.'],
  'tree-missing': [409, 'The cluster lacks files. Ask which are missing, and send them.'],
  confined: [409, 'The name, a port, a host or more of the unit belongs to a project with limits.'],
  conflict: [409, 'Others keep changing the same thing. Try again.'],
  'not-launched': [409, 'Only a launched unit can be restarted on single machines.'],
  'change-failed': [409, 'A rolling restart would spread the file of a failed change.'],
  'not-on-machine': [409, 'The unit is not on one of the machines.'],
  'not-placed': [409, 'The unit is not on any machine.'],
  'several-machines': [409, 'The unit is on several machines. Choose one with `machine`.'],
  'machine-present': [409, 'Only an absent machine can be forgotten or replaced.'],
  'older-version': [409, 'The musterd of a machine is too old, and would ignore the request.'],
  'not-now': [
    409,
    'The message says what keeps units from being moved, or a restore from being accepted.',
  ],
  'restore-held': [409, 'The cluster was restored, and no unit changes before `accept`.'],
  kept: [409, 'The unit is kept with another file, and `replace` is not set.'],
  'in-use': [409, 'Units name the credential.'],
  'leaves-data': [409, 'A unit has `Sticky=yes`, and `leaveData` is not set.'],
  refused: [409, 'An apply would touch units of others, or destroy too many.'],
  'stale-plan': [409, 'The project, plan or restore is not the one that the request names.'],
  'no-authority': [409, 'The cluster was set up by hand, and issues no certificates.'],
  'own-etcd': [409, 'The operator runs the etcd of this cluster, and not muster.'],
  'clock-skew': [409, 'The clock of the machine differs by more than 5 minutes.'],
  compacted: [410, 'These events are no longer kept. `oldest` says where to continue.'],
  'too-large': [413, 'The body is too large.'],
  'content-type': [415, 'The body is not `application/json`, or what the operation says.'],
  'over-budget': [429, 'The deployers of a project have stored too much within an hour.'],
  'too-many-attempts': [429, 'This address has sent ten wrong tokens within a minute.'],
  internal: [500, 'A bug in musterd. Its log has the details.'],
  'machine-unreachable': [502, 'The machine that has the answer does not respond.'],
  'machine-absent': [502, 'The machine that has the answer is absent.'],
  'systemd-refused': [502, 'systemd refused.'],
  'store-unavailable': [503, 'etcd does not answer.'],
  'store-untrusted': [503, 'etcd is not the store that this machine belongs to.'],
  'systemd-unavailable': [503, 'systemd does not answer.'],
  'too-many-streams': [503, 'This musterd serves as many streams as it can.'],
  busy: [503, 'Other large requests, transfers or joins are in progress. Try again.'],
  'no-keeper': [503, 'No machine that keeps files is present and can be reached.'],
  'files-few-copies': [503, 'One keeper has the tree, but no second one gets it.'],
  'machine-refused': [503, 'Another machine has the machine-id of this one.'],
  'store-full': [507, 'etcd has reached its quota. Only requests that remove something work.'],
  'files-no-space': [507, 'The disk of the keeper has no room for the files.'],
} as const satisfies Readonly<Record<string, readonly [status: number, meaning: string]>>;

export type ErrorCode = keyof typeof errorCodes;

export const errorResponse = Type.Object(
  {
    error: Type.Object({
      code: Type.String({ description: 'Stable, for programs.' }),
      message: Type.String({ description: 'One sentence for people.' }),
      units: Type.Optional(
        Type.Array(
          Type.Object({
            name: Type.String(),
            code: Type.String(),
            message: Type.String({ description: 'A sentence that names the unit.' }),
            reason: Type.String({ description: 'The same without the unit and the line.' }),
            line: nullable(uint(), { description: 'Line of the unit file, from 1.' }),
            rule: optionalString('The broken rule of confinement.'),
          }),
          { description: 'The units of the request that are refused.' },
        ),
      ),
      oldest: optionalUint('With `compacted`: continue after this.'),
    }),
  },
  { title: 'Error' },
);
