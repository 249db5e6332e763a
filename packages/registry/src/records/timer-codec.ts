import { parseProcessExit } from '@muster/core/model/exit-status';
import type {
  MissedRuns,
  NewerSnapshot,
  SnapshotSummary,
  TimerRecord,
  TimerJobRun,
  TimerState,
} from '@muster/core/model/timer';
import * as field from './fields.ts';
import { singletonCodec } from './table-codec.ts';

const runFields: field.FieldReaderTable<TimerJobRun> = {
  at: field.count,
  result: field.text,
  exit: field.optional(field.objectWith(parseProcessExit)),
  tookMs: field.optional(field.count),
};

const locatedRunFields = {
  ...runFields,
  machine: field.text,
  bootId: field.text,
  restarts: field.optional(field.count),
};

const snapshotFields = { id: field.text, at: field.count };
const snapshots = field.optional(
  field.object<SnapshotSummary>({
    listedAt: field.count,
    chosen: field.optional(field.object(snapshotFields)),
    newer: field.optional(field.object<NewerSnapshot>({ ...snapshotFields, reason: field.text })),
  }),
);

const missed = field.optional(
  field.object<MissedRuns>({ from: field.count, until: field.count, isMadeUp: field.flag }),
);

export const { encode: encodeTimer, parse: parseTimer } = singletonCodec<TimerRecord>({
  incarnation: field.count,
  stamp: field.optional(field.count),
  last: field.optional(field.count),
  lastSuccess: field.optional(field.count),
  run: field.optional(field.object(locatedRunFields)),
  lastFailure: field.optional(field.object(locatedRunFields)),
  longestRun: field.optional(field.object(runFields)),
  missed,
  snapshots,
});

export const timerStateFields: field.FieldReaderTable<TimerState> = {
  stamp: field.optional(field.count),
  last: field.optional(field.count),
  next: field.optional(field.count),
  run: field.optional(field.object(runFields)),
  previous: field.optional(field.object(runFields)),
  missed,
  snapshots,
};
