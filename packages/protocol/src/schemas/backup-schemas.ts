import * as Type from '@sinclair/typebox';
import { enumOf } from './schema.ts';

export const backupQuery = Type.Object({
  files: Type.Optional(
    enumOf(['all', 'available', 'none'], {
      description:
        'Which file bundles the backup contains. `all` is the default, and fails with `tree-missing` if a needed bundle cannot be fetched. With `available`, `missingTrees` in `manifest.json` names those that are left out.',
    }),
  ),
});

export const backupArchiveBody = Type.String({
  description: 'A tar archive, compressed with gzip.',
});
