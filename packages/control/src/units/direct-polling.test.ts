import { VirtualClock } from '@muster/core/testing/virtual-clock';
import type { WaitRequest } from '@muster/protocol/bodies';
import { PlacedCluster } from '../../../registry/src/testing/placed-cluster.ts';
import { waitByDirectPolling } from './direct-polling.ts';

const name = 'web.service';
const machine = '1'.repeat(32);
let cluster: PlacedCluster;
let clock: VirtualClock;
let reads: number;

beforeEach(() => {
  reads = 0;
  clock = new VirtualClock();
  cluster = new PlacedCluster();
  cluster.addMachine(machine, '10.0.0.1');
});
afterEach(() => cluster.close());

async function place(more = ''): ReturnType<PlacedCluster['assign']> {
  const file = `[Service]\nExecStart=/bin/true\n${more}`;
  const set = { hash: 'a'.repeat(40), file, restarts: 0, origin: { by: 'test' } };
  await cluster.units.write([{ name, expect: 0, set: { desiredState: 'launched', ...set } }]);
  return cluster.assign(name, machine);
}

/** The read of the whole cluster takes a second. `meanwhile` is called in the middle of it. */
async function wait(
  more: Partial<WaitRequest> = {},
  meanwhile?: () => void,
): ReturnType<typeof waitByDirectPolling> {
  const detail: PlacedCluster['units']['detail'] = (unit) => {
    reads += 1;
    return cluster.units.detail(unit);
  };
  const answer = waitByDirectPolling(
    { units: { ...cluster.units, detail }, clock },
    {
      units: [name],
      until: 'launched',
      machines: null,
      afterRevision: 0,
      rolling: null,
      timeoutMs: null,
      ...more,
    },
    clock.sleep(1_000, new AbortController().signal),
  );
  await clock.advance(500);
  meanwhile?.();
  await clock.advance(1_000);
  return answer;
}

test('a unit that comes up while the cluster is read is reported', async () => {
  const assignment = await place();
  const machines = [{ id: machine, address: '10.0.0.1' }];
  expect(await wait({}, () => cluster.report(assignment))).toEqual([
    { type: 'done', unit: name, machines, hasEnded: false, note: null },
    { type: 'end', done: 1, failed: 0, pending: [] },
  ]);
});

test('polling ends when the cluster has been read', async () => {
  await place();
  expect(await wait()).toBeNull();
  const before = reads;
  expect(before).toBeGreaterThan(0);
  await clock.advance(5_000);
  expect(reads).toBe(before);
});

describe('the ordinary wait is left to deal with', () => {
  test('a state from before a restart', async () => {
    cluster.report(await place());
    await cluster.touch(name, { restart: true });
    expect(await wait()).toBeNull();
  });

  test('a revision that etcd has not reached', async () => {
    cluster.report(await place());
    expect(await wait({ afterRevision: cluster.store.revision + 1 })).toBeNull();
  });

  test('a failure', async () => {
    cluster.report(await place(), { activeState: 'failed', result: 'exit-code' });
    expect(await wait()).toBeNull();
  });

  test('a global unit', async () => {
    cluster.report(await place('[X-Fleet]\nGlobal=true\n'));
    expect(await wait()).toBeNull();
    expect(reads).toBe(1);
  });

  test('several units of which only one is up', async () => {
    cluster.report(await place());
    expect(await wait({ units: [name, 'other.service'] })).toBeNull();
  });

  test('an outage of etcd', async () => {
    await place();
    expect(await wait({}, () => cluster.store.outage(true))).toBeNull();
  });
});
