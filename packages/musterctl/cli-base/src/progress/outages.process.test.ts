import { recordVersion } from '@muster/core/model/releases';
import { until } from '../../../../registry/src/testing/fixture.ts';
import { m1, m2, simple, useCliCluster } from '../../../cli/src/testing/cli-cluster.ts';
import { Following } from '../../../cli/src/testing/following.ts';

const cli = useCliCluster();
const warning = /^warning: [^\n]*musterd[^\n]*; waiting on\n/;
const drainKey = `/muster/maintenance/${m1}`;

async function place(name: string, from: string, to: string): Promise<void> {
  const { cluster } = cli();
  await cluster.withdraw(name, from);
  cluster.report(await cluster.assign(name, to), { bootId: `boot-${to.slice(0, 4)}` });
}

/** Two units are active on the first machine. The tests play the leader. */
beforeEach(async () => {
  const { store, units } = cli().cluster;
  store.put('/muster/leader', JSON.stringify({ machine: m1, apiUrl: null, recordVersion }));
  const set = { hash: 'a'.repeat(40), file: simple, restarts: 0, origin: { by: 'test' } };
  for (const name of ['a.service', 'b.service']) {
    await units.write([{ name, expect: 0, set: { ...set, desiredState: 'launched' } }]);
    await place(name, m2, m1);
  }
});

/** The first read of a drain is its plan, before it has begun. */
const drainProgress = '/drain[^]*GET \\S*/drain';

/** Starts a verb, and resolves when it has begun to follow its operation with this request. */
async function begin(request: string, ...args: string[]): Promise<Following> {
  const following = new Following(cli(), ['--debug', ...args]);
  await until('the request', () => following.err.match(new RegExp(`GET \\S*${request}`)));
  return following;
}

/** Restarts the API server. The cluster goes on while musterctl cannot reach it. */
async function endAfterOutage(following: Following, meanwhile: () => Promise<unknown>) {
  await cli().restartServer(async () => {
    await following.until('waiting on');
    await meanwhile();
  });
  const status = await following.ended;
  const err = following.err.replace(/^DEBUG .*\n/gm, '');
  expect(err).toMatch(warning);
  return { status, lastLine: following.out.split('\n').at(-2), err: err.replace(warning, '') };
}

test('drain waits through a restart of musterd', async () => {
  const { store } = cli().cluster;
  const end = await endAfterOutage(await begin(drainProgress, 'drain', m1), async () => {
    for (const name of ['a.service', 'b.service']) await place(name, m1, m2);
    const record = JSON.parse(store.value(drainKey) ?? '');
    store.put(drainKey, JSON.stringify({ ...record, task: { ...record.task, state: 'drained' } }));
  });
  const lastLine = 'host-12 is drained. `musterctl uncordon host-12` gives it units again.';
  expect(end).toEqual({ status: 0, lastLine, err: '' });
});

test('move waits through a restart of musterd', async () => {
  const { units } = cli().cluster;
  const end = await endAfterOutage(await begin('/moves', 'move', 'a', m2), async () => {
    await place('a.service', m1, m2);
    await units.writeMoves([], (await units.cluster()).snapshot().moves?.modRevision ?? 0);
  });
  expect(end).toEqual({ status: 0, lastLine: 'a.service is on host-56.', err: '' });
});

test('rebalance waits through a restart of musterd', async () => {
  const following = await begin('/rebalance\\?', 'rebalance');
  const end = await endAfterOutage(following, () => cli().cluster.rebalance(null));
  expect(end).toEqual({ status: 0, lastLine: 'Done.', err: '' });
});

test('a rebalance that was stopped during the outage is not called done', async () => {
  const { cluster } = cli();
  const end = await endAfterOutage(await begin('/rebalance\\?', 'rebalance'), async () => {
    const record = { origin: { by: 'tester' }, limit: null, atOnce: 1, moved: 0, moves: [] };
    await cluster.rebalance({ ...record, end: { type: 'stopped', reason: 'by ann' } });
    await cluster.rebalance(null);
  });
  expect(end).toMatchObject({ status: 1, err: 'error: it was stopped: by ann\n' });
});

test('Ctrl-C ends the waiting during an outage', async () => {
  const following = await begin(drainProgress, 'drain', m1);
  await cli().restartServer(async () => {
    await following.until('waiting on');
    expect(await following.interrupt()).toBe(130);
  });
  expect(following.err).toMatch(/\ninterrupted; the drain goes on\n$/);
});
