import type { UpdateGroup } from '@muster/core';
import * as field from './fields.ts';
import { namedCodec } from './table-codec.ts';

const codec = namedCodec<UpdateGroup, 'name'>('name', {
  slots: field.count,
  zone: field.optional(field.text),
  window: field.optional(field.text),
  settleMs: field.count,
  paused: field.optional(field.origin),
  origin: field.origin,
});

export const { encode: encodeUpdateGroup, parse: parseUpdateGroup } = codec;
