import * as Type from '@sinclair/typebox';
import { restoreNoticeOutcomes } from '@muster/core/recovery';
import { enumOf, nullable, strictObject, stringList, uint } from './schema.ts';

export const signedRestoreNotice = strictObject(
  {
    text: Type.String({ maxLength: 4096, description: 'The notice as JSON.' }),
    signature: Type.String({ maxLength: 256, description: "By the API's CA, in base64." }),
  },
  { title: 'Notice' },
);

export const localEtcdStatusResponse = Type.Object({
  cluster: nullable(Type.String()),
  restore: nullable(Type.Object({ id: Type.String(), firstRevision: uint() }), {
    description: 'The restore that has made the store which the machine trusts.',
  }),
  notice: nullable(signedRestoreNotice),
  revision: uint({ description: 'The highest one that the machine has acted on.' }),
  isStoreWorking: Type.Boolean(),
  servers: stringList('The IP addresses that it uses.'),
  machines: Type.Array(Type.Object({ id: Type.String(), address: Type.String() })),
  health: nullable(Type.Object({}, { additionalProperties: true })),
  data: nullable(Type.Object({ revision: uint(), raftTerm: uint(), raftIndex: uint() }), {
    description: 'How new the data of its member of etcd is.',
  }),
});

export const restoreNoticeResponse = Type.Object({ outcome: enumOf(restoreNoticeOutcomes) });
