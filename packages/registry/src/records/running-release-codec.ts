import type { RunningRelease } from '@muster/core/model/releases';
import * as field from './fields.ts';
import { namedCodec } from './table-codec.ts';

export const { encodeWithoutNonce: encodeRunningRelease, parse: parseRunningRelease } = namedCodec<
  RunningRelease,
  'machine'
>('machine', {
  version: field.text,
  recordVersion: field.count,
});
