import type { LostTerm } from '@muster/core/model/cluster';
import * as field from './fields.ts';
import { singletonCodec } from './table-codec.ts';

export const { encodeWithoutNonce: encodeLostTerm, parse: parseLostTerm } =
  singletonCodec<LostTerm>({ machine: field.text });
