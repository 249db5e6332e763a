import { readExit } from '@muster/core';
import type { TimerRecord, TimerRun, TimerState } from '@muster/core';
import * as field from './fields.ts';
import { plainCodec } from './table-codec.ts';

const runFields: field.Table<TimerRun> = {
  at: field.count,
  result: field.text,
  exit: field.optional(field.objectWith(readExit)),
};

export const { encode: encodeTimer, parse: parseTimer } = plainCodec<TimerRecord>({
  incarnation: field.count,
  stamp: field.optional(field.count),
  last: field.optional(field.count),
  run: field.optional(field.object({ ...runFields, machine: field.text, bootId: field.text })),
});

export const timerStateFields: field.Table<TimerState> = {
  stamp: field.optional(field.count),
  last: field.optional(field.count),
  next: field.optional(field.count),
  run: field.optional(field.object(runFields)),
};
