import {
  dataOperationKinds,
  dataOperationPhases,
  dataOperationResults,
} from '@muster/core/model/data-operation';
import type { DataOperation, PreviousRestore } from '@muster/core/model/data-operation';
import * as field from './fields.ts';
import { namedCodec } from './table-codec.ts';

const fields: field.FieldReaderTable<PreviousRestore> = {
  kind: field.oneOf(dataOperationKinds),
  id: field.text,
  from: field.optional(field.text),
  to: field.text,
  snapshot: field.optional(field.text),
  snapshotAt: field.optional(field.amount),
  source: field.optional(field.object({ unit: field.text, project: field.text })),
  isPartial: field.trueOrAbsent,
  phase: field.oneOf(dataOperationPhases),
  units: field.texts,
  launched: field.texts,
  loaded: field.texts,
  paths: field.texts,
  oldData: field.texts,
  isInstalled: field.trueOrAbsent,
  original: field.optional(
    field.object({
      machine: field.text,
      copy: field.optional(field.text),
      identities: field.optional(field.texts),
      markers: field.optional(field.texts),
    }),
  ),
  fingerprints: field.optional(field.texts),
  stopRevision: field.optional(field.count),
  wayBack: field.optional(field.oneOf(['begun', 'done'])),
  isUndo: field.trueOrAbsent,
  formerMachine: field.optional(field.text),
  hasStartFailed: field.trueOrAbsent,
  skipsStartCheck: field.trueOrAbsent,
  attempts: field.count,
  error: field.optional(field.text),
  origin: field.origin,
  requestedAt: field.count,
  claim: field.optional(field.count),
  timeoutMs: field.optional(field.count),
  wentBackAt: field.optional(field.amount),
  isCanceled: field.trueOrAbsent,
  messages: field.texts,
  bytes: field.optional(field.count),
  waitsFor: field.optional(field.text),
  result: field.optional(field.oneOf(dataOperationResults)),
  endedAt: field.optional(field.amount),
};

export const { encode: encodeDataOperation, parse: parseDataOperation } = namedCodec<
  DataOperation,
  'unit'
>('unit', { ...fields, previous: field.optional(field.object(fields)) });
