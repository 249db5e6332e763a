import type { KeptCopyRelease, KeptReleaseWrite } from '@muster/core/recovery/kept';
import { restoreHoldStates } from '@muster/core/recovery/restore';
import type { Restore } from '@muster/core/recovery/restore';
import { put } from '../store/store.ts';
import { newNonce } from '../store/nonce.ts';
import type { ConditionalWrite } from './conditional-writes.ts';
import * as field from './fields.ts';
import { singletonCodec, unitOnMachineCodec } from './table-codec.ts';

export const { encodeWithoutNonce: encodeRestore, parse: parseRestore } = singletonCodec<Restore>({
  id: field.text,
  fileHash: field.nullable(field.text),
  firstRevision: field.count,
  savedAt: field.amount,
  at: field.amount,
  server: field.text,
  machines: field.objects({
    id: field.text,
    hostname: field.text,
    role: field.oneOf(['server', 'worker']),
    address: field.nullable(field.text),
  }),
  isForced: field.flag,
  revocations: field.optional(
    field.object({ carried: field.texts, reported: field.texts, isComplete: field.flag }),
  ),
  hasNewKeys: field.trueOrAbsent,
  isTrial: field.trueOrAbsent,
  allowOutgoing: field.optional(field.texts),
  hold: field.oneOf(restoreHoldStates),
  acceptedBy: field.optional(field.origin),
  late: field.optional(field.texts),
});

const releaseCodec = unitOnMachineCodec<KeptCopyRelease>({ origin: field.origin });

export const parseKeptCopyRelease = releaseCodec.parse;

/** Releases a unit that was kept after a restore. The write is idempotent, so it has no compare. */
export function keptCopyReleaseWrite(
  keys: { release(machine: string, unit: string): string },
  release: KeptReleaseWrite,
): ConditionalWrite {
  const nonce = newNonce();
  const key = keys.release(release.machine, release.unit);
  return { expect: new Map(), ops: [put(key, releaseCodec.encode(release, nonce))], nonce };
}
