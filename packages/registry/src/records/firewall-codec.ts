import type { FirewallSettings } from '@muster/core';
import * as field from './fields.ts';
import { singletonCodec } from './table-codec.ts';

export const { encode: encodeFirewall, parse: parseFirewall } = singletonCodec<FirewallSettings>({
  isOn: field.optional(field.flag),
  allow: field.texts,
  origin: field.origin,
});
