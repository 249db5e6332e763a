import type { AgentRegistry, AgentSnapshot, Assignment, Clock, Leader } from '@muster/core';
import { createLog } from '../../../telemetry/src/log.ts';
import { DisabledAgentEvictor } from './retirement.ts';

/** The state of the cluster at one time. */
interface Moment {
  readonly leader: Leader | null;
  /** null if etcd does not answer. */
  readonly assignments: readonly Assignment[] | null;
}

const leader: Leader = { machine: 'm1', apiUrl: null, createRevision: 3 };
const assigned: Assignment = {
  unit: 'a.service',
  machine: 'm2',
  hash: 'a'.repeat(40),
  desiredState: 'launched',
  restarts: 0,
  incarnation: 1,
  role: 'holder',
  reason: '',
  modRevision: 7,
};
const leaving: Assignment = { ...assigned, isLeaving: true };

function registryOf(snapshot: () => AgentSnapshot): AgentRegistry {
  const never = (): never => {
    throw new Error('nobody asks for that here');
  };
  return {
    snapshot,
    session: () => 'lease',
    onChange: never,
    unitFiles: never,
    lease: never,
    onLease: never,
    beforeLease: never,
    publishedUnits: never,
    publishStates: never,
  };
}

/**
 * Retires a machine whose unit never ends, and lets ten minutes pass.
 * @returns the seconds, rounded to tens, until its agent has to stop the units itself; null if
 *   never
 */
async function stoppedHereAfter(at: (seconds: number) => Moment): Promise<number | null> {
  const over = new AbortController();
  let ms = 0;
  let stoppedAt: number | null = null;
  const retirement = new DisabledAgentEvictor({
    registry: registryOf(() => {
      const { assignments } = at(ms / 1000);
      if (assignments === null) throw new Error('the store cannot be read');
      return { revision: 9, assignments, settings: null, unreadable: [] };
    }),
    openView: async () => ({
      snapshot: () => ({ leader: at(ms / 1000).leader }),
      close: async () => undefined,
    }),
    systemd: { files: async () => new Map([['a.service', 'hash']]) },
    checkpoints: { load: async () => new Map() },
    clock: {
      now: () => ms,
      monotonic: () => ms,
      sleep: async (pause) => {
        ms += pause;
        if (ms > 600_000) over.abort();
        const { assignments } = at(ms / 1000);
        if (assignments === null || assignments.length === 0) return;
        const followed = retirement.agentRegistry().snapshot().assignments;
        if (followed.length === 0) stoppedAt ??= 10 * Math.round(ms / 10_000);
      },
    } satisfies Clock,
    log: createLog('error'),
  });
  retirement.begin();
  await retirement.run(over.signal);
  expect(retirement.isOver).toBe(false);
  return stoppedAt;
}

test.each<[string, (seconds: number) => Moment, number | null]>([
  ['a leader that does not know what is wanted', () => ({ leader, assignments: [assigned] }), 30],
  [
    'a leader that has the unit leave, which takes long',
    () => ({ leader, assignments: [leaving] }),
    null,
  ],
  ['nobody who leads', () => ({ leader: null, assignments: [assigned] }), null],
  ['a store that cannot be read', () => ({ leader, assignments: null }), null],
  [
    'a store that is away again and again',
    (s) => ({ leader, assignments: s % 20 < 2 ? null : [assigned] }),
    null,
  ],
  [
    'a new leader after 20 s that is as old',
    (s) => ({
      leader: s < 20 ? leader : { ...leader, createRevision: 8 },
      assignments: [assigned],
    }),
    50,
  ],
])('when the machine stops the units itself, with %s', async (_, at, expected) => {
  expect(await stoppedHereAfter(at)).toBe(expected);
});
