import type { Fields } from '@muster/core';
import { strayReasons } from '@muster/core/recovery';
import type { ServerHealth } from '@muster/core/recovery';
import * as field from '../records/fields.ts';

/** Reads a server's health report, whose JSON is the same in etcd and in the API. */
export const readHealth: (f: Fields) => ServerHealth = field.tableReader<ServerHealth>({
  machine: field.text,
  hostname: field.text,
  address: field.text,
  version: field.text,
  member: field.nullable(
    field.object({
      version: field.text,
      isLearner: field.flag,
      databaseBytes: field.count,
      usedBytes: field.count,
      quotaBytes: field.count,
    }),
  ),
  freeBytes: field.nullable(field.amount),
  certificateExpiresAt: field.nullable(field.count),
  lacksAddress: field.trueOrAbsent,
  strays: field.optional(field.objects({ reason: field.oneOf(strayReasons), address: field.text })),
  backup: field.optional(
    field.object({ savedAt: field.nullable(field.amount), problem: field.optional(field.text) }),
  ),
  due: field.optional(
    field.object({
      work: field.oneOf(['restart', 'defragment']),
      problem: field.optional(field.text),
      isForAlarm: field.trueOrAbsent,
    }),
  ),
});
