import { tunnelStages } from '@muster/core/model/encryption';
import type { EncryptionSettings, TunnelPeer, TunnelReport } from '@muster/core/model/encryption';
import * as field from './fields.ts';
import { singletonCodec } from './table-codec.ts';

export const { encode: encodeEncryption, parse: parseEncryption } =
  singletonCodec<EncryptionSettings>({
    isOn: field.flag,
    chosenAt: field.count,
    stage: field.oneOf(tunnelStages),
    peers: field.objects<TunnelPeer>({
      machine: field.text,
      address: field.text,
      publicKey: field.text,
      since: field.count,
    }),
    refusal: field.optional(field.texts),
    origin: field.origin,
  });

export const tunnelReportFields: field.FieldReaderTable<TunnelReport> = {
  revision: field.count,
  publicKey: field.optional(field.text),
  problem: field.optional(field.text),
  encryptsSince: field.optional(field.count),
  hasProbed: field.trueOrAbsent,
  isCutOff: field.trueOrAbsent,
  unreachable: field.texts,
};
