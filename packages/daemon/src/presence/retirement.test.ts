import type { AgentRegistry, AgentSnapshot } from '@muster/core/interfaces/agent-registry';
import type { Assignment } from '@muster/core/model/assignment';
import type { Clock } from '@muster/core/runtime/clock';
import { createLog } from '../../../telemetry/src/log.ts';
import { DisabledAgentEvictor } from './retirement.ts';

/** Returns the assignments of the machine at a time, or null if etcd does not answer. */
type Timeline = (seconds: number) => readonly Assignment[] | null;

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
 * @returns the seconds, rounded to tens, until its agent stops a unit that is assigned to it; null
 *   if never
 */
async function stoppedHereAfter(at: Timeline): Promise<number | null> {
  const over = new AbortController();
  let ms = 0;
  let stoppedAt: number | null = null;
  const retirement = new DisabledAgentEvictor({
    registry: registryOf(() => {
      const assignments = at(ms / 1000);
      if (assignments === null) throw new Error('the store cannot be read');
      return { revision: 9, assignments, settings: null, unreadable: [] };
    }),
    systemd: { files: async () => new Map([['a.service', 'hash']]) },
    checkpoints: { load: async () => new Map() },
    clock: {
      now: () => ms,
      monotonic: () => ms,
      sleep: async (pause) => {
        ms += pause;
        if (ms > 600_000) over.abort();
        const assignments = at(ms / 1000);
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

test.each<[string, Timeline, number | null]>([
  ['a leader that moves nothing, or none', () => [assigned], null],
  ['a leader that has the unit leave, which takes long', () => [leaving], null],
  ['a store that cannot be read', () => null, null],
  ['a store that is away again and again', (s) => (s % 20 < 2 ? null : [assigned]), null],
  ['an assignment that comes after all have left', (s) => (s < 20 ? [] : [assigned]), 20],
])('when the machine stops the units itself, with %s', async (_, at, expected) => {
  expect(await stoppedHereAfter(at)).toBe(expected);
});
