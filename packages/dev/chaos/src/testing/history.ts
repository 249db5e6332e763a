import type { Evidence, PastRestore, Process, Request, StoreChange } from '../evidence.ts';
import type { CastUnit } from '../units.ts';

/**
 * Returns the evidence of one round from 0 to 100 s in which nothing happened, except for `parts`.
 */
export function history(parts: Partial<Evidence> = {}): Evidence {
  return {
    shape: 'own-etcd',
    cast: [unit()],
    machines: new Map([
      ['id1', 1],
      ['id2', 2],
      ['id3', 3],
    ]),
    rounds: [{ number: 1, from: 0, until: 100_000, unsettled: [] }],
    faults: [],
    processes: [],
    notes: [],
    requests: [],
    changes: [],
    elections: [],
    answers: [],
    journal: [],
    restores: [],
    ...parts,
  };
}

export function unit(parts: Partial<CastUnit> = {}): CastUnit {
  return {
    name: 'a.service',
    kind: 'steady',
    file: '',
    desiredState: 'launched',
    asked: 'nothing',
    follows: null,
    apart: null,
    only: null,
    ...parts,
  };
}

let pids = 0;

/**
 * Returns a process of a.service that ran between two times in seconds. `to` is null: it still
 * runs.
 */
export function ran(
  machine: number,
  [from, to]: readonly [number, number | null],
  parts: Partial<Process> = {},
): Process {
  pids += 1;
  return {
    unit: 'a.service',
    machine,
    pid: pids,
    innerPid: pids,
    startedAt: from * 1000,
    seenAt: (to ?? 100) * 1000 - 100,
    goneAt: to === null ? null : to * 1000,
    ...parts,
  };
}

export function requested(wish: Request['wish'], parts: Partial<Request> = {}): Request {
  return {
    id: 'r1',
    round: 1,
    wish,
    by: 'api',
    via: 1,
    askedAt: 10_000,
    answeredAt: 10_100,
    outcome: 'done',
    answer: 'updated',
    ...parts,
  };
}

/** Returns a change that creates a key, unless `createRevision` says otherwise. */
export function wrote(
  revision: number,
  key: string,
  record: StoreChange['record'],
  parts: Partial<StoreChange> = {},
): StoreChange {
  const createRevision = record === null ? 0 : revision;
  return { revision, key, record, createRevision, seenAt: revision * 1000, ...parts };
}

/** Returns a restore to revision 1000 that begins at 30 s, is accepted at 50 s and is over at 90 s. */
export function restored(parts: Partial<PastRestore> = {}): PastRestore {
  const times = { from: 30_000, acceptedAt: 50_000, until: 90_000 };
  const empty = { records: [], sent: 0, oldServers: [], counter: null };
  return { kind: 'restore', revision: 1000, ...times, ...empty, ...parts };
}
