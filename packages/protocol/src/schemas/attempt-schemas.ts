import * as Type from '@sinclair/typebox';
import {
  attemptSteps,
  commitPhases,
  maxAttemptErrorLength,
  maxAttemptLogLength,
} from '@muster/core/model/sync-attempt';
import { commitReasons } from '@muster/core/projects/commit-fate';
import { snapshotResponse } from './common-responses.ts';
import { unitName } from './requests.ts';
import {
  enumOf,
  namedObject,
  nullableString,
  optionalString,
  optionalUint,
  strictObject,
  uint,
} from './schema.ts';

/** The schemas for what has become of the latest commit that a sync has found. */

const reasons = Object.keys(commitReasons) as (keyof typeof commitReasons)[];

const commit = {
  unit: unitName,
  commit: Type.String({
    description: 'The full id of the commit.',
    pattern: '^[0-9a-f]{40,64}$',
    fault: () => 'must be the full id of a commit',
  }),
  subject: Type.Optional(Type.String({ maxLength: 200 })),
  author: Type.Optional(Type.String({ maxLength: 200 })),
  committedAt: optionalUint('The commit date, in ms since the epoch.'),
};

export const attemptRequest = strictObject(
  {
    ...commit,
    step: enumOf(attemptSteps),
    run: strictObject({
      machine: Type.String({ maxLength: 64 }),
      invocationId: Type.String({ maxLength: 64 }),
      at: uint({ description: 'When the run began, in ms since the epoch.' }),
      revision: uint({ description: 'The revision of etcd that it has read before it asked git.' }),
    }),
    error: Type.Optional(Type.String({ maxLength: maxAttemptErrorLength })),
    log: Type.Optional(
      Type.String({
        description: "The build's output. Without it, the stored one of this commit stays.",
        maxLength: maxAttemptLogLength,
      }),
    ),
  },
  { title: 'AttemptRequest', description: '`unit` is the service that runs the sync.' },
);

export const attemptStatus = namedObject('Attempt', {
  project: Type.String(),
  ...commit,
  phase: enumOf(commitPhases, {
    description:
      '`waiting`: the next sync takes it up. `held`: it stays undeployed because of a rollback or another revision.',
  }),
  reason: Type.Optional(
    enumOf(reasons, { description: 'For `waiting`, `held`, `refused` and `failed`.' }),
  ),
  why: optionalString('The reason as a fixed phrase, which quotes nothing.'),
  lastFailure: Type.Optional(
    enumOf(reasons, {
      description: 'How a sync has failed with this commit. It stays while a sync tries again.',
    }),
  ),
  number: optionalUint('The revision with the units of the commit, once it is applied.'),
  since: uint({ description: 'When a sync reported its last step, in ms since the epoch.' }),
  retries: uint({ description: 'How often the commit was retried by hand.' }),
  runRevision: uint({
    description: 'The sync that reported last has asked git after this revision of etcd.',
  }),
});

export const undoHold = namedObject('UndoHold', {
  number: uint({ description: 'The revision that is the rollback.' }),
  at: uint({ description: 'Commits from before this time are held. In ms since the epoch.' }),
  seenCommit: optionalString('A commit that a sync had seen before, which is held too.'),
});

export const attemptResponse = snapshotResponse('LatestAttempt', {
  attempt: Type.Optional(attemptStatus),
});

export const attemptLogResponse = snapshotResponse('AttemptLog', {
  project: Type.String(),
  commit: commit.commit,
  log: Type.String({ description: "The build's output, or its last 128 KiB." }),
  error: nullableString('What the sync has said about its failure. null: it needs an admin.'),
});
