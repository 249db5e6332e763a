import * as Type from '@sinclair/typebox';
import { restoreNoticeOutcomes } from '@muster/core/recovery';
import { enumOf, nullable, optionalList, strictObject, stringList, uint } from './schema.ts';

export const signedRestoreNotice = strictObject(
  {
    text: Type.String({ maxLength: 4096, description: 'The notice as JSON.' }),
    signature: Type.String({
      maxLength: 256,
      description: "The signature of the API's CA, in base64.",
    }),
  },
  { title: 'Notice' },
);

export const localEtcdStatusResponse = Type.Object({
  cluster: nullable(Type.String()),
  restore: nullable(Type.Object({ id: Type.String(), firstRevision: uint() }), {
    description: 'The restore that created the etcd which the machine trusts.',
  }),
  notice: nullable(signedRestoreNotice),
  revision: uint({
    description:
      'The highest etcd revision that the machine has acted on, except during a scheduling pause.',
  }),
  isStoreWorking: Type.Boolean({
    description: 'Whether a majority of its etcd has just responded.',
  }),
  servers: stringList('The IP addresses of its servers.'),
  machines: Type.Array(Type.Object({ id: Type.String(), address: Type.String() }), {
    description: 'The machines that it last knew.',
  }),
  revocations: optionalList(
    Type.Object({ name: Type.String(), generation: uint() }),
    'The revocations that it last knew, each with the highest revoked generation.',
  ),
  health: nullable(Type.Object({}, { additionalProperties: true })),
  data: nullable(Type.Object({ revision: uint(), raftTerm: uint(), raftIndex: uint() }), {
    description: 'How new the data of its member of etcd is.',
  }),
});

export const restoreNoticeResponse = Type.Object({ outcome: enumOf(restoreNoticeOutcomes) });
