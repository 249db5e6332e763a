import type { BackupStorage } from '@muster/core/model/backup-storage';
import * as field from './fields.ts';
import { singletonCodec } from './table-codec.ts';

export const { encode: encodeBackupStorage, parse: parseBackupStorage } =
  singletonCodec<BackupStorage>({
    location: field.text,
    origin: field.origin,
    requests: field.count,
    answered: field.count,
    saved: field.optional(field.object({ at: field.amount, version: field.text })),
    verified: field.optional(field.object({ at: field.amount, part: field.count })),
    failure: field.optional(
      field.object({ why: field.text, since: field.amount, isUnverified: field.flag }),
    ),
  });
