import type { CorruptRecord } from '@muster/core';

/** The units and machines whose records in etcd cannot be parsed. */
export interface UnreadableRecords {
  /** Maps each unit to the key of its corrupt record and the parse error. */
  readonly units: ReadonlyMap<string, string>;
  readonly machines: ReadonlySet<string>;
}

export function groupCorruptRecords(corrupt: readonly CorruptRecord[]): UnreadableRecords {
  const units = new Map<string, string>();
  const machines = new Set<string>();
  for (const { key, problem } of corrupt) {
    const unit = /\/(?:unit|placement|home|runs|assignment\/[^/]+)\/([^/]+)$/.exec(key)?.[1];
    if (unit !== undefined) units.set(unit, `${key}: ${problem}`);
    const machine = /\/machine\/([^/]+)$/.exec(key)?.[1];
    if (machine !== undefined) machines.add(machine);
  }
  return { units, machines };
}
