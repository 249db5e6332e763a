import type { CauseChange, Notified, OpenCause, Revision } from '@muster/core';
import type { Subject } from './subjects.ts';

/** What is wrong at one moment. */
export interface Look {
  readonly subjects: ReadonlyMap<string, Subject>;
  /** Some causes cannot be seen now, so none may end. */
  readonly isPartial: boolean;
}

/** For each key, how long it has held in total, and for how long it is gone. null: it is there. */
export type Times = ReadonlyMap<
  string,
  { readonly heldMs: number; readonly goneMs: number | null }
>;

/** The record that a call has sent, and why the call has failed. */
export interface CallResult {
  readonly sent: Notified;
  readonly failure: string | null;
}

export const nothingNotified: Notified = { open: [], unsent: [], dropped: 0, modRevision: 0 };

const endAfterMs = 120_000;
const maxUnsent = 200;
/** Further changes wait for the next look, so that none is dropped while the receiver works. */
const maxChangesAtOnce = 25;
/** The record has to fit into a request to etcd. Units leave room for the other causes. */
const maxOpen = { units: 500, all: 1000 };

/** Adds the time since the last look, during which things count as they were seen then. */
export function countTimes(
  times: Times,
  look: Look,
  open: readonly OpenCause[],
  ms: number,
): Times {
  const openKeys = new Set(open.map(({ key }) => key));
  const keys = new Set([...times.keys(), ...openKeys, ...look.subjects.keys()]);
  return new Map(
    [...keys].flatMap((key) => {
      const [last, subject, isOpen] = [times.get(key), look.subjects.get(key), openKeys.has(key)];
      const holds = isOpen ? subject !== undefined || look.isPartial : subject?.isExcused === false;
      const heldMs = (last?.heldMs ?? 0) + (last?.goneMs === null ? ms : 0);
      const goneMs = last?.goneMs == null ? 0 : last.goneMs + ms;
      if (!holds && !isOpen && goneMs >= endAfterMs) return [];
      return [[key, { heldMs: isOpen ? 0 : heldMs, goneMs: holds ? null : goneMs }] as const];
    }),
  );
}

interface Moment {
  readonly look: Look;
  readonly times: Times;
  readonly afterMs: number;
  /** Ids begin with it. It is that of a snapshot with the record, so each write has a higher one. */
  readonly revision: Revision;
  readonly now: number;
}

/** Adds the beginnings and ends that are due. Without any, it returns the same object. */
export function withChanges(record: Notified, moment: Moment): Notified {
  const { look, times, afterMs, revision, now } = moment;
  const open = new Map(record.open.map((cause) => [cause.key, cause]));
  const changes: CauseChange[] = [];
  const add = (state: CauseChange['state'], cause: OpenCause, why: string): void => {
    if (changes.length === maxChangesAtOnce) return;
    changes.push({ id: `${revision}.${changes.length + 1}`, state, ...cause, why, at: now });
    if (state === 'began') open.set(cause.key, cause);
    else open.delete(cause.key);
  };
  for (const { key, code, title, why, isExcused } of look.subjects.values()) {
    const isDue = !open.has(key) && !isExcused && (times.get(key)?.heldMs ?? 0) >= afterMs;
    const hasRoom = open.size < maxOpen[key.startsWith('unit/') ? 'units' : 'all'];
    if (isDue && hasRoom) add('began', { key, code, title }, why);
  }
  for (const cause of record.open)
    if ((times.get(cause.key)?.goneMs ?? 0) >= endAfterMs) add('ended', cause, '');
  if (changes.length === 0) return record;
  const all = [...record.unsent, ...changes];
  const unsent = all.slice(-maxUnsent);
  const dropped = record.dropped + all.length - unsent.length;
  return { ...record, open: [...open.values()], unsent, dropped };
}

/** Removes what a call has delivered, or notes its failure. Without news it returns the same object. */
export function withResult(record: Notified, { sent, failure }: CallResult, now: number): Notified {
  if (record.unsent.length === 0 || failure === record.failure?.why) return record;
  if (failure !== null)
    return { ...record, failure: { why: failure, since: record.failure?.since ?? now } };
  const ids = new Set(sent.unsent.map(({ id }) => id));
  const unsent = record.unsent.filter(({ id }) => !ids.has(id));
  // The changes that were dropped during the call have arrived nevertheless, if it had them.
  const dropped = Math.max(0, record.dropped - sent.dropped - ids.size);
  return { ...record, unsent, dropped, failure: undefined };
}
