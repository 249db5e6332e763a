import { notifyFormats } from '@muster/core/model/notify';
import type { AlertState, NotifySettings } from '@muster/core/model/notify';
import * as field from './fields.ts';
import { singletonCodec } from './table-codec.ts';

export const { encode: encodeNotify, parse: parseNotify } = singletonCodec<NotifySettings>({
  hasWebhook: field.flag,
  unit: field.nullable(field.text),
  hasHeartbeat: field.flag,
  format: field.oneOf(notifyFormats),
  afterMs: field.count,
  deploysAfter: field.optional(field.count),
  origin: field.origin,
});

const problemFields = {
  key: field.text,
  code: field.text,
  title: field.text,
  commit: field.optional(field.text),
  down: field.optional(field.texts),
};

export const { encode: encodeNotified, parse: parseNotified } = singletonCodec<AlertState>({
  open: field.objects(problemFields),
  unsent: field.objects({
    id: field.text,
    state: field.oneOf(['began', 'ended']),
    ...problemFields,
    why: field.text,
    remedy: field.optional(field.text),
    recovery: field.optional(field.texts),
    at: field.amount,
  }),
  dropped: field.count,
  announced: field.optional(field.objects({ project: field.text, number: field.count })),
  failure: field.optional(field.object({ why: field.text, since: field.amount })),
});
