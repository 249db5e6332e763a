import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { detectDuplicateMachine, wasLeaseRenewed } from './duplicate-machine.ts';
import type { PresenceRecord } from '../records/codec.ts';
import { silentLog } from '../fake-registry.ts';
import { MemoryStore } from '../memory/memory-store.ts';
import { facts } from '../testing/fixture.ts';

test.each<[string, number, number, number, boolean]>([
  ['nothing has passed', 7, 7, 0, false],
  ['a second less after a second', 7, 6, 1_000, false],
  // The lease has 7.99 s left and, 1.98 s later, 6.01 s.
  ['a second less after almost two', 7, 6, 1_980, false],
  ['more than before', 6, 7, 200, true],
  ['as much as before, a second later', 7, 7, 1_000, true],
  ['a second less, two later', 7, 6, 2_000, true],
  ['little left, and renewed', 0, 7, 400, true],
  ['at its end', 0, 0, 900, false],
])('%s: %d s, then %d s after %d ms', (_, first, left, passedMs, expected) => {
  expect(wasLeaseRenewed({ leftSeconds: first }, { leftSeconds: left }, passedMs)).toBe(expected);
});

/**
 * Lets a second machine check a lease of 8 s, which was renewed 2.5 s ago and is renewed again at
 * `times`. Each of `elections` begins a raft term. Resolves with the result of the check and its duration.
 */
async function outcome(
  times: readonly number[],
  record: PresenceRecord | null = null,
  elections: readonly number[] = [],
): Promise<string> {
  const clock = new VirtualClock();
  const leftAt = (now: number): number => {
    const last = times.findLast((time) => time <= now) ?? -2_500;
    return Math.floor((last + 8_000 - now) / 1_000);
  };
  const begun = clock.monotonic();
  const leaseLeft = () => {
    const now = clock.monotonic() - begun;
    const raftTerm = 1 + elections.filter((time) => time <= now).length;
    return Promise.resolve({ leftSeconds: leftAt(now), grantedSeconds: 8, raftTerm });
  };
  const stored = { key: 'machine/a', value: '{}', createRevision: 1, modRevision: 1, lease: '1' };
  const watching = detectDuplicateMachine({
    store: { ...new MemoryStore({ clock }).connect('a'), leaseLeft },
    clock,
    log: silentLog(),
    present: { stored, record },
    bootId: 'second',
    ttlSeconds: 8,
    closing: new AbortController().signal,
  }).then(
    () => 'alone',
    (error: unknown) => String(error),
  );
  let ended: string | null = null;
  void watching.then((how) => (ended = `${how} after ${clock.monotonic() - begun} ms`));
  while (ended === null) await clock.advance(100);
  return ended;
}

test.each<[string, readonly number[], RegExp]>([
  ['never renewed', [], /^alone after 4/],
  ['renewed once, as when etcd has a new leader', [700], /^alone after 4[6-9]/],
  [
    'renewed for the last time by an earlier boot, in two copies',
    [700, 1_100],
    /^alone after [45]/,
  ],
  [
    'renewed every 2 s',
    [1_900, 3_900, 5_900],
    /in use by another machine, which is alive.* after [456]/,
  ],
  ['renewed again after a late renewal', [3_000, 6_500], /alive.* after 6/],
])('a second machine finds a record that is %s', async (_, times, expected) => {
  expect(await outcome(times)).toMatch(expected);
});

test.each<[string, object, RegExp]>([
  ['was stopped gracefully', {}, /^alone after 0/],
  ['shuts down, and whose units may still be up', { isShuttingDown: true }, /which is alive/],
])('a second machine finds the record of a machine that %s', async (_, marks, expected) => {
  const machine = { ...facts('a'), awaySince: 1, modRevision: 1, ...marks };
  expect(await outcome([1_900, 3_900, 5_900], { machine, token: 't' })).toMatch(expected);
});

test('a rebooted machine does not take several elections of etcd for a clone', async () => {
  const elections = [700, 3_500, 6_500];
  expect(await outcome(elections, null, elections)).toMatch(/^alone after 10/);
});

test('a clone is found after an election', async () => {
  expect(await outcome([1_900, 2_500, 3_900, 5_900], null, [2_500])).toMatch(/which is alive/);
});
