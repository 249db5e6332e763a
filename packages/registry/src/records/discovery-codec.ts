import { parseRecord } from '@muster/core';
import type {
  Address,
  Credential,
  CredentialWrite,
  Fields,
  Home,
  HomeContent,
  Parsed,
} from '@muster/core';
import type { Route } from '@muster/core/routes';
import { put, remove } from '../store/store.ts';
import type { Delete, Put, StoredKey } from '../store/store.ts';
import { readOrigin } from './codec.ts';
import { readRoutePath } from './route-codec.ts';

export function encodeAddress(address: Omit<Address, 'modRevision'>): string {
  const { ip, hostname, ports, isUp, routes, isFailing } = address;
  return JSON.stringify({ ip, hostname, ports, isUp, routes, isFailing });
}

export function parseAddress(
  { unit, machine }: Pick<Address, 'unit' | 'machine'>,
  stored: StoredKey,
): Parsed<Address> {
  return parseRecord(stored.value, (f) => ({
    unit,
    machine,
    ip: f.text('ip'),
    hostname: f.text('hostname'),
    ports: f.objects('ports').map((p) => ({ port: p.count('port'), protocol: p.text('protocol') })),
    isUp: f.flag('isUp'),
    ...(f.has('routes') ? { routes: f.objects('routes').map(readRoute) } : {}),
    ...f.marks('isFailing'),
    modRevision: stored.modRevision,
  }));
}

function readRoute(f: Fields): Route {
  return { host: f.text('host'), ...readRoutePath(f), port: f.count('port') };
}

/** @param home - null removes the record */
export function homeOperation(key: string, home: HomeContent | null, nonce: string): Put | Delete {
  if (home === null) return remove(key);
  const { machine, hostname, origin, inheritedFrom } = home;
  const value = JSON.stringify({ machine, hostname, origin, inheritedFrom, nonce });
  return put(key, value);
}

export function parseHome(unit: string, stored: StoredKey): Parsed<Home> {
  return parseRecord(stored.value, (f) => ({
    unit,
    machine: f.matching('machine', /./, 'an id'),
    ...f.optionalTexts('hostname'),
    ...f.optionalPart('origin', readOrigin),
    ...f.optionalLists('inheritedFrom'),
    modRevision: stored.modRevision,
  }));
}

/** A write cannot know its own revision. An absent `restartRevision` stands for it. */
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
    formerSlot: formerSlotOf(write),
    isOnTrial: isOnTrial === true || undefined,
    rollback,
    nonce,
  });
}

/** A new former value goes to the slot that the present record does not point to. */
export function formerSlotOf({ former, previous }: CredentialWrite): Credential['formerSlot'] {
  if (former === 'same') return previous?.formerSlot;
  return former && (previous?.formerSlot === 'a' ? 'b' : 'a');
}

export function parseCredential(
  name: string,
  stored: Pick<StoredKey, 'value' | 'modRevision'>,
): Parsed<Credential> {
  return parseRecord(stored.value, (f) => ({
    name,
    size: f.count('size'),
    origin: readOrigin(f.object('origin')),
    restartRevision: f.optionalCount('restartRevision') ?? stored.modRevision,
    ...(f.isMarked('restartsImports') ? {} : { predatesImports: true as const }),
    ...f.optionalPart('certificate', (each) => ({
      hosts: each.listOfTexts('hosts'),
      notBefore: each.amount('notBefore'),
      notAfter: each.amount('notAfter'),
      source: each.text('source'),
    })),
    ...(f.has('formerSlot') && { formerSlot: f.oneOf('formerSlot', ['a', 'b']) }),
    ...f.marks('isOnTrial'),
    ...f.optionalTexts('rollback'),
    modRevision: stored.modRevision,
  }));
}
