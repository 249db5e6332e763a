import type { InstalledRelease } from '@muster/core';
import * as field from './fields.ts';
import { namedCodec } from './table-codec.ts';

export const { encodeWithoutNonce: encodeInstalledRelease, parse: parseInstalledRelease } =
  namedCodec<InstalledRelease, 'machine'>('machine', {
    version: field.text,
    recordVersion: field.count,
  });
