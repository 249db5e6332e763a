import { createApiClient } from '@muster/client/client';
import type { ApiClient } from '@muster/client/client';
import type { Rebalance } from '@muster/core/model/move';
import { ApiFixture, here } from '../testing/fixture.ts';

const there = 'b'.repeat(32);
const simple = '[Service]\nExecStart=/bin/true\n';

let fixture: ApiFixture;
let client: ApiClient;

/** Both units run on one machine, and the other machine has none. */
beforeEach(async () => {
  fixture = await ApiFixture.open();
  fixture.cluster.addMachine(there, '10.0.0.2');
  client = createApiClient({ endpoint: `unix:${fixture.socketPath}`, user: 'kim' });
  for (const name of ['a.service', 'b.service']) {
    await client.writeUnits([{ name, file: simple, desiredState: 'launched' }]);
    const bootId = `boot-${here.slice(0, 4)}`;
    fixture.cluster.report(await fixture.cluster.assign(name, here), { bootId });
  }
  await seen();
});
afterEach(() => fixture.close());

async function seen(): Promise<void> {
  await (await fixture.cluster.units.cluster()).atLeast(fixture.cluster.store.revision, 1000);
}

const move = {
  units: ['a.service'],
  from: here,
  to: there,
  order: 'successor-first',
  reason: 'rebalance: 2 units there, 1 unit here',
} as const;
const underWay: Omit<Rebalance, 'modRevision'> = {
  origin: { by: 'other' },
  limit: null,
  atOnce: 1,
  moved: 0,
  moves: [{ ...move, revisions: [1] }],
};
const failed = { ...underWay, moves: [], end: { type: 'failed', reason: 'no luck' } } as const;

test('the plan is shown, and nothing is moved', async () => {
  expect(await client.rebalancePlan()).toMatchObject({ obstacle: null, moves: [move] });
  expect((await client.rebalanceAfter(0)).rebalance).toBeNull();
});

test('a rebalance begins once, and the record says who requested it', async () => {
  const begun = await client.beginRebalance({ limit: 3, atOnce: 2 });
  expect(begun).toMatchObject({
    result: 'begun',
    rebalance: { origin: { by: 'kim@box' }, limit: 3, atOnce: 2, moved: 0, moves: [], end: null },
  });
  const { rebalance } = await client.rebalanceAfter(begun.revision - 1);
  expect(rebalance).toEqual(begun.rebalance);
  expect((await client.cluster()).rebalance).toEqual(rebalance);
  await expect(client.beginRebalance({})).rejects.toMatchObject({
    status: 409,
    message: 'a rebalance is under way, asked for by kim@box: it can be stopped, or waited for',
  });
});

test('moves of the leader are shown without its internal fields', async () => {
  await fixture.cluster.rebalance(underWay);
  const { rebalance } = await client.rebalanceAfter(0);
  expect(rebalance).toEqual({ ...underWay, moves: [move], end: null });
});

test('no rebalance begins when there is nothing to move', async () => {
  await client.destroyUnits(['a.service']);
  expect(await client.beginRebalance({})).toMatchObject({ result: 'nothing', rebalance: null });
});

test('no rebalance begins while a machine is absent', async () => {
  await fixture.cluster.assign('b.service', 'c'.repeat(32));
  await seen();
  const reason = `machine ${'c'.repeat(32)} is down`;
  expect(await client.rebalancePlan()).toMatchObject({ obstacle: reason, moves: [] });
  await expect(client.beginRebalance({})).rejects.toMatchObject({
    status: 409,
    message: `nothing is moved now: ${reason}`,
  });
});

test('a rebalance is stopped once, and the leader completes its current moves', async () => {
  expect(await client.stopRebalance()).toMatchObject({ result: 'none' });
  await fixture.cluster.rebalance(underWay);
  const { revision, result } = await client.stopRebalance();
  expect(result).toBe('ending');
  expect((await client.rebalanceAfter(revision - 1)).rebalance).toMatchObject({
    moves: [move],
    end: { type: 'stopped', reason: 'by kim@box' },
  });
  expect(await client.stopRebalance()).toMatchObject({ result: 'ending', revision });
});

test('a failed rebalance can be cleared or begun again', async () => {
  await fixture.cluster.rebalance(failed);
  expect(await client.beginRebalance({})).toMatchObject({ result: 'begun' });
  await fixture.cluster.rebalance(failed);
  expect(await client.stopRebalance()).toMatchObject({ result: 'cleared' });
  await seen();
  expect((await client.rebalanceAfter(0)).rebalance).toBeNull();
});

test('changes at the same time are not lost', async () => {
  fixture.cluster.beforeWrite = async () => {
    fixture.cluster.beforeWrite = () => Promise.resolve();
    await fixture.cluster.rebalance(underWay);
  };
  await expect(client.beginRebalance({})).rejects.toMatchObject({ status: 409 });
  fixture.cluster.beforeWrite = async () => {
    fixture.cluster.beforeWrite = () => Promise.resolve();
    await fixture.cluster.rebalance({ ...underWay, moved: 1, moves: [] });
  };
  await client.stopRebalance();
  await seen();
  expect((await client.rebalanceAfter(0)).rebalance).toMatchObject({ moved: 1, moves: [] });
});

test.each([
  [{ limit: 0 }, 'limit must be a whole number, 1 or more'],
  [{ atOnce: 1.5 }, 'atOnce must be a whole number, 1 or more'],
  [{ max: 1 }, 'body has the unknown key "max"; known are limit, atOnce'],
])('%j is refused', async (body, message) => {
  const { status, text } = await fixture.request('POST', '/v1/rebalance', { body });
  expect([status, JSON.parse(text).error.message]).toEqual([400, message]);
});
