import { parseRecord } from '@muster/core';
import type { Address, Credential, CredentialWrite, Home, HomeContent, Parsed } from '@muster/core';
import { put, remove } from '../store/store.ts';
import type { Delete, Put, StoredKey } from '../store/store.ts';
import { readOrigin } from './codec.ts';

export function encodeAddress({ ip, hostname, ports, isUp }: Omit<Address, 'modRevision'>): string {
  return JSON.stringify({ ip, hostname, ports, isUp });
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
    modRevision: stored.modRevision,
  }));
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
  const { value, origin, restartsUnits, previous } = write;
  const restartRevision = restartsUnits ? undefined : (previous?.restartRevision ?? 0);
  const restartsImports = restartsUnits || !previous?.predatesImports ? true : undefined;
  return JSON.stringify({ size: value.length, origin, restartRevision, restartsImports, nonce });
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
    modRevision: stored.modRevision,
  }));
}
