import * as Type from '@sinclair/typebox';
import { enumOf } from './schema.ts';

export const backupQuery = Type.Object({
  files: Type.Optional(
    enumOf(['all', 'available', 'none'], {
      description:
        'Which trees of `Files=` the backup has. `all` is the default, and fails if no machine sends a tree that a unit needs.',
    }),
  ),
});

export const backupArchiveBody = Type.String({
  description: 'A tar archive, compressed with gzip.',
});
