import type { Reachability } from '@muster/core/model/reachability';
import * as field from './fields.ts';
import { singletonCodec } from './table-codec.ts';

export const { encode: encodeReachability, parse: parseReachability } =
  singletonCodec<Reachability>({
    machines: field.objects({
      machine: field.text,
      bootId: field.optional(field.text),
      isSuspect: field.trueOrAbsent,
      silentSince: field.optional(field.amount),
    }),
    cutOff: field.optional(field.object({ leader: field.text, since: field.amount })),
  });
