import * as Type from '@sinclair/typebox';
import { origin, revision, silentSince } from './common-responses.ts';
import { enumOf, nullable, nullableObject, strictObject } from './schema.ts';

export const backupQuery = Type.Object({
  files: Type.Optional(
    enumOf(['all', 'available', 'none'], {
      description:
        'Which uploads the backup contains. `all` is the default, and fails with `tree-missing` if a needed upload cannot be fetched. With `available`, `missingTrees` in `manifest.json` names those that are left out.',
    }),
  ),
});

export const backupArchiveBody = Type.String({
  description: 'A tar archive, compressed with gzip.',
});

export const backupStorageRequest = strictObject({
  env: Type.String({ description: "restic's variables, as lines of `NAME='value'`." }),
  force: Type.Optional(Type.Boolean({ description: 'Allows a change of the location.' })),
});

export const backupStorageResponse = Type.Object({
  revision,
  storage: nullableObject('null: no storage is set.', {
    location: Type.String({ description: 'The repository, without any password.' }),
    origin,
    savedAt: nullable(
      Type.Number({ description: 'When the last good backup of the cluster began.' }),
    ),
    isRequested: Type.Boolean({ description: 'A backup that was asked for has not ended yet.' }),
    pausedBy: nullable(enumOf(['trial', 'hold'])),
    failure: nullable(Type.Object({ why: Type.String(), since: Type.Number() })),
  }),
  warnings: Type.Optional(Type.Array(Type.String())),
  silentSince,
});
