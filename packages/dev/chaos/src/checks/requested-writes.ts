import type { StoreChange } from '../evidence.ts';
import { replay } from './replay.ts';
import type { StoreMoment } from './replay.ts';

/** The write of a key that a request has caused. */
export interface RequestedWrite {
  readonly key: string;
  /** The id of the request. */
  readonly id: string;
  readonly revision: number;
  /** When this process got the change from its watch. */
  readonly seenAt: number;
}

/** Returns the writes of units and of machine metadata, oldest first. */
export function requestedWrites(changes: readonly StoreChange[]): RequestedWrite[] {
  return [...replay(changes)].flatMap(writesIn);
}

/** Returns when the drain of a request first appeared in the store; null: it never did. */
export function drainStoredAt(changes: readonly StoreChange[], id: string): number | null {
  const first = changes.find(
    ({ key, record }) =>
      key.startsWith('maintenance/') && userIn(fieldOf(record?.['task'], 'origin')) === id,
  );
  return first?.seenAt ?? null;
}

function writesIn({ changed }: StoreMoment): RequestedWrite[] {
  return changed.flatMap((change) => {
    const { key, record, revision, seenAt } = change;
    const isUnit = key.startsWith('unit/');
    if (!isUnit && !key.startsWith('machine-settings/')) return [];
    const origin =
      record === null ? destroyerOf(changed, key.slice('unit/'.length)) : record['origin'];
    return [{ key, id: userIn(origin), revision, seenAt }];
  });
}

/** The audit record of the same transaction says who destroyed the unit. */
function destroyerOf(changed: readonly StoreChange[], unit: string): unknown {
  const destroyed = changed.find(({ key }) => key === 'audit')?.record?.['destroyed'];
  const entries: readonly unknown[] = Array.isArray(destroyed) ? destroyed : [];
  return entries.find((entry) => fieldOf(entry, 'unit') === unit);
}

function userIn(origin: unknown): string {
  const by = fieldOf(origin, 'by');
  return typeof by === 'string' ? (by.split('@')[0] ?? by) : 'nobody knows';
}

function fieldOf(value: unknown, name: string): unknown {
  return typeof value === 'object' && value !== null ? Reflect.get(value, name) : undefined;
}
