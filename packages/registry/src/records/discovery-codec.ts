import type { CredentialWrite } from '@muster/core/interfaces/discovery';
import type { Address } from '@muster/core/model/address';
import type { Credential } from '@muster/core/model/credential';
import type { StickyPin, StickyPinFields } from '@muster/core/model/pin';
import { parseRecord } from '@muster/core/text/json-fields';
import type { ParseResult } from '@muster/core/text/json-fields';
import { put, remove } from '../store/store.ts';
import type { Delete, Put, StoredKey } from '../store/store.ts';
import { routePathFields } from './route-codec.ts';
import * as field from './fields.ts';
import { namedCodec, unitOnMachineCodec } from './table-codec.ts';

export const { encodeWithoutNonce: encodeAddress, parse: parseAddress } =
  unitOnMachineCodec<Address>({
    ip: field.text,
    hostname: field.text,
    ports: field.objects({ port: field.count, protocol: field.text }),
    isUp: field.flag,
    routes: field.optional(
      field.objects({
        host: field.text,
        ...routePathFields,
        port: field.count,
        isH2c: field.trueOrAbsent,
        isRouteOnly: field.trueOrAbsent,
      }),
    ),
    isFailing: field.trueOrAbsent,
    isStandby: field.trueOrAbsent,
    expectedProxies: field.optional(field.texts),
  });

const pinCodec = namedCodec<StickyPin, 'unit'>('unit', {
  machine: (f, name) => f.matching(name, /./, 'an id'),
  hostname: field.optional(field.text),
  origin: field.optional(field.origin),
  inheritedFrom: field.optional(field.texts),
  isForFollowers: field.trueOrAbsent,
  project: field.optional(field.text),
  data: field.optional(field.texts),
  heir: field.optional(field.text),
  pinnedTags: field.optional(field.texts),
});

export const parsePin = pinCodec.parse;

/** Returns the operation that stores a pin, or removes the record if `pin` is null. */
export function putOrRemovePin(
  key: string,
  pin: StickyPinFields | null,
  nonce: string,
): Put | Delete {
  return pin === null ? remove(key) : put(key, pinCodec.encode(pin, nonce));
}

/** Encodes a credential. An absent `restartRevision` means the revision of this write itself. */
export function encodeCredential(write: CredentialWrite, nonce: string): string {
  const { value, origin, restartsUnits, certificate, previous, isOnTrial, rollback } = write;
  const restartRevision = restartsUnits ? undefined : (previous?.restartRevision ?? 0);
  const restartsImports = restartsUnits || !previous?.predatesImports ? true : undefined;
  return JSON.stringify({
    size: value.length,
    origin,
    restartRevision,
    restartsImports,
    certificate,
    port: write.port ?? previous?.port,
    publicKey: write.publicKey,
    formerSlot: previousCredentialSlot(write),
    isOnTrial: isOnTrial === true || undefined,
    rollback,
    nonce,
  });
}

/** Picks which of two slots holds the previous value: a new one goes to the slot not in use. */
export function previousCredentialSlot({
  former,
  previous,
}: CredentialWrite): Credential['formerSlot'] {
  if (former === 'same') return previous?.formerSlot;
  return former && (previous?.formerSlot === 'a' ? 'b' : 'a');
}

export function parseCredential(
  name: string,
  stored: Pick<StoredKey, 'value' | 'modRevision'>,
): ParseResult<Credential> {
  return parseRecord(stored.value, (f) => ({
    name,
    size: f.count('size'),
    origin: field.readOrigin(f.object('origin')),
    restartRevision: f.optionalCount('restartRevision') ?? stored.modRevision,
    ...(f.isMarked('restartsImports') ? {} : { predatesImports: true as const }),
    ...f.optionalPart('certificate', (each) => ({
      hosts: each.listOfTexts('hosts'),
      notBefore: each.amount('notBefore'),
      notAfter: each.amount('notAfter'),
      source: each.text('source'),
      ...each.marks('isTemporary'),
    })),
    ...(f.has('port') && { port: f.count('port') }),
    ...(f.has('formerSlot') && { formerSlot: f.oneOf('formerSlot', ['a', 'b']) }),
    ...f.marks('isOnTrial'),
    ...f.optionalTexts('rollback', 'publicKey'),
    modRevision: stored.modRevision,
  }));
}
