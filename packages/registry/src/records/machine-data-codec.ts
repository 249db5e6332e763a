import type { MachineData } from '@muster/core/model/data-copy';
import * as field from './fields.ts';
import { namedCodec } from './table-codec.ts';

export const { encode: encodeMachineData, parse: parseMachineData } = namedCodec<
  MachineData,
  'machine'
>('machine', {
  hostname: field.text,
  directories: field.objects({
    unit: field.text,
    directory: field.text,
    path: field.text,
    isIncomplete: field.trueOrAbsent,
    measured: field.optional(
      field.object({ at: field.amount, bytes: field.amount, writtenAt: field.amount }),
    ),
  }),
  filled: field.optional(field.objects({ unit: field.text, directory: field.text })),
});
