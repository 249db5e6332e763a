import * as Type from '@sinclair/typebox';
import { maxNotifyAfterMs, notifyFormats } from '@muster/core/model/notify';
import { origin, revision, silentSince } from './common-responses.ts';
import {
  enumOf,
  nullable,
  nullableObject,
  nullableString,
  objectList,
  optionalString,
  strictObject,
  uint,
} from './schema.ts';

export const alertSettingsPatch = strictObject(
  {
    webhook: optionalString('A URL. It replaces `unit`.'),
    unit: optionalString('A loaded service. It replaces `webhook`.'),
    heartbeat: Type.Optional(nullableString('A URL. null removes it.')),
    format: Type.Optional(enumOf(notifyFormats)),
    afterMs: Type.Optional(uint({ maximum: maxNotifyAfterMs })),
    deploys: Type.Optional(Type.Boolean({ description: 'Announces each successful deploy.' })),
    testFirst: Type.Optional(
      Type.Boolean({ description: 'Sends a test message, and stores nothing if that fails.' }),
    ),
  },
  { description: 'Omitted fields stay unchanged.' },
);

export const alertSettingsResponse = Type.Object({
  revision,
  settings: nullableObject('null: alerts are off.', {
    hasWebhook: Type.Boolean(),
    unit: nullable(Type.String()),
    hasHeartbeat: Type.Boolean(),
    format: enumOf(notifyFormats),
    afterMs: uint(),
    deploys: Type.Optional(
      Type.Literal(true, { description: 'Successful deploys are announced.' }),
    ),
    origin,
  }),
  open: objectList('The problems that have begun and not ended.', {
    key: Type.String(),
    code: Type.String(),
    title: Type.String(),
    commit: optionalString('The full id of a commit that has failed.'),
  }),
  unsent: uint({ description: 'The number of changes that are not delivered yet.' }),
  failure: nullable(Type.Object({ why: Type.String(), since: Type.Number() })),
  silentSince,
});

export const alertTestResponse = Type.Object({
  calls: Type.Array(
    Type.Object({
      target: enumOf(['webhook', 'unit', 'heartbeat']),
      failure: nullableString('null: the call has succeeded.'),
    }),
  ),
});
