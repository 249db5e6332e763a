import type { StateReport } from '@muster/core/interfaces/agent-registry';
import type { PlacementChange } from '@muster/core/interfaces/leadership';
import type { EtcdIdentityStore } from '@muster/core/interfaces/local-state';
import type { UnitWrite } from '@muster/core/interfaces/unit-registry';
import type { Log } from '@muster/core/runtime/log';
import type { MachineSelfReport } from '../presence/presence-record.ts';
import type { Registry } from '../registry.ts';
import type { StoredKey } from '../store/store.ts';

/** A store with the operations that tests need. The contract suites run on every implementation. */
export interface StoreFixture {
  open(machineId: string, options?: { knownStore?: EtcdIdentityStore; log?: Log }): Registry;
  /** Ends the leases of a machine, as if the machine had failed. */
  expire(machineId: string): Promise<void>;
  /** Writes a key under the prefix directly. */
  put(path: string, value: string): Promise<void>;
  remove(path: string): Promise<void>;
  /**
   * Writes a key outside the prefix, as another user of the same etcd does.
   * @returns the store's revision after the write
   */
  putElsewhere(): Promise<number>;
  compact(revision: number): Promise<void>;
  /** Lists all keys under the prefix with their revisions. The text differs after every write. */
  contents(): Promise<string>;
  outage(isOn: boolean): Promise<void>;
  /** Replaces the store by an empty one. */
  wipe(): Promise<void>;
  /** Closes all open registries. */
  close(): Promise<void>;
}

const timeoutMs = 15_000;

/** Calls `check` until it returns something other than null or false. An error counts as null. */
export async function until<T>(
  what: string,
  check: () => T | null | false | Promise<T | null | false>,
): Promise<T> {
  const end = Date.now() + timeoutMs;
  let seen: unknown = null;
  while (Date.now() < end) {
    try {
      const value = await check();
      if (value !== null && value !== false) return value;
      seen = value;
    } catch (error) {
      seen = error;
    }
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
  throw new Error(`waited ${timeoutMs} ms for: ${what}; last seen: ${String(seen)}`);
}

export function hashOf(digit: string): string {
  return digit.repeat(40);
}

export function unitWrite(name: string, change: Partial<UnitWrite> = {}): UnitWrite {
  const set = {
    hash: hashOf('a'),
    file: '[Service]\nExecStart=/bin/true\n',
    desiredState: 'launched' as const,
    restarts: 0,
    origin: { by: 'root@here' },
  };
  return { name, expect: 0, set, ...change };
}

/** Returns a change that assigns a unit to one machine as its holder. */
export function placing(
  unit: string,
  machine: string,
  from: Pick<PlacementChange, 'unitRevision' | 'placementRevision'>,
): PlacementChange {
  return {
    ...from,
    unit,
    assign: [
      {
        unit,
        machine,
        hash: hashOf('a'),
        desiredState: 'launched',
        restarts: 0,
        incarnation: from.unitRevision,
        role: 'holder',
        reason: 'least loaded',
      },
    ],
    withdraw: [],
    placement: { unit, machines: [{ machine, role: 'holder' }] },
  };
}

export function facts(id: string, change: Partial<MachineSelfReport> = {}): MachineSelfReport {
  return {
    id,
    bootId: `boot-of-${id}`,
    hostname: `host-${id}`,
    address: '10.0.0.1',
    apiUrl: null,
    metadata: { zone: 'a' },
    capacity: { cpus: 2, memoryBytes: 1 << 30 },
    version: '0.1.0',
    ...change,
  };
}

export function report(unit: string, change: Partial<StateReport> = {}): StateReport {
  return {
    unit,
    loadState: 'loaded',
    activeState: 'active',
    subState: 'running',
    result: 'success',
    problem: null,
    since: 1_700_000_000_000,
    bootId: 'boot',
    invocationId: '0'.repeat(32),
    hash: hashOf('a'),
    answers: 7,
    ...change,
  };
}

export function describeKeys(keys: readonly StoredKey[]): string {
  return keys.map(({ key, modRevision }) => `${key}@${modRevision}`).join(' ');
}

/** A log that keeps its lines for the test. */
export function recordingLog(): Log & { readonly lines: string[] } {
  const lines: string[] = [];
  const say =
    (level: string) =>
    (fields: object, message: string): void =>
      void lines.push(`${level} ${message} ${JSON.stringify(fields)}`);
  return {
    lines,
    debug: say('debug'),
    info: say('info'),
    warn: say('warn'),
    error: say('error'),
  };
}
