import * as Type from '@sinclair/typebox';
import { restoreNoticeOutcomes } from '@muster/core/recovery/notice';
import {
  enumOf,
  namedRequest,
  nullable,
  nullableObject,
  objectList,
  optionalList,
  stringList,
  uint,
} from './schema.ts';

export const signedRestoreNotice = namedRequest('Notice', {
  text: Type.String({ maxLength: 4096, description: 'The notice as JSON.' }),
  signature: Type.String({
    maxLength: 256,
    description: "The signature of the API's CA, in base64.",
  }),
});

export const localEtcdStatusResponse = Type.Object({
  cluster: nullable(Type.String()),
  restore: nullableObject('The restore that created the etcd which the machine trusts.', {
    id: Type.String(),
    firstRevision: uint(),
  }),
  notice: nullable(signedRestoreNotice),
  revision: uint({
    description:
      'The highest etcd revision that the machine has acted on, except during a scheduling pause.',
  }),
  isStoreWorking: Type.Boolean({
    description: 'Whether a majority of its etcd has just responded.',
  }),
  isCallerRevoked: Type.Optional(
    Type.Boolean({
      description: "The caller's certificate is revoked, so only `notice` is filled in.",
    }),
  ),
  servers: stringList('The IP addresses of its servers.'),
  machines: objectList('The machines that it last knew.', {
    id: Type.String(),
    address: Type.String(),
  }),
  revocations: optionalList(
    Type.Object({ name: Type.String(), generation: uint() }),
    'The revocations that it last knew, each with the highest revoked generation.',
  ),
  health: nullable(Type.Object({}, { additionalProperties: true })),
  data: nullableObject('How new the data of its member of etcd is.', {
    revision: uint(),
    raftTerm: uint(),
    raftIndex: uint(),
  }),
});

export const restoreNoticeResponse = Type.Object({ outcome: enumOf(restoreNoticeOutcomes) });
