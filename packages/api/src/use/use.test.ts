import { createApiClient } from '@muster/client/client';
import type { Peers } from '@muster/control/common/peers';
import { fakePeers } from '@muster/control/testing/fake-peers';
import { collectUsage, machinesToPollForUsage } from '@muster/control/use/collect-usage';
import type { UsageBody } from '@muster/protocol/bodies';
import { countersOf } from '../../../core/src/testing/counters.ts';
import { VirtualClock } from '../../../core/src/testing/virtual-clock.ts';
import { ApiFixture, here } from '../testing/fixture.ts';
import { TrustedCluster } from '../testing/trusted-cluster.ts';

jest.setTimeout(30_000);

const there = 'b'.repeat(32);
const self = { machineId: here, hostname: 'box', version: '1' };
const file = '[Service]\nExecStart=/x\n';

describe('GET /v1/use', () => {
  let fixture: ApiFixture;
  let asked: string[];
  const meterOf = (unit: string) => ({
    sample: async () => {
      asked.push(unit);
      return { at: 5, units: [countersOf(unit), countersOf('not-here.service')] };
    },
  });
  const use = async (query: string): Promise<UsageBody> =>
    JSON.parse((await fixture.request('GET', `/v1/use?${query}`)).text);

  beforeEach(async () => {
    asked = [];
    fixture = await ApiFixture.open({ meter: meterOf('db.service') });
    const apiUrl = await fixture.serveTcp({ meter: meterOf('web@1.service') });
    fixture.cluster.addMachine(there, '10.0.0.2', { apiUrl });
    const client = createApiClient({ endpoint: `unix:${fixture.socketPath}` });
    await client.writeUnits(['db.service', 'web@1.service'].map((name) => ({ name, file })));
    await fixture.cluster.assign('db.service', here);
    const { modRevision } = await fixture.cluster.assign('web@1.service', there);
    await (await fixture.cluster.units.cluster()).atLeast(modRevision, 20_000);
  });
  afterEach(() => fixture.close());

  test('a machine speaks only for its own units, and nothing is stored', async () => {
    const { revision } = fixture.cluster.store;
    expect(await use('')).toEqual({
      machines: [
        { machine: here, at: 5, units: [countersOf('db.service')] },
        { machine: there, at: 5, units: [countersOf('web@1.service')] },
      ],
      missing: [],
    });
    expect(fixture.cluster.store.revision).toBe(revision);
  });

  test.each([
    ['unit=web@*,other.service', ['web@1.service']],
    [`machine=${here}`, ['db.service']],
    [`machine=${there}&unit=db.service`, []],
  ])('%s asks only the machines of %j', async (query, units) => {
    expect((await use(query)).machines).toHaveLength(units.length);
    expect(asked).toEqual(units);
  });

  test('a project chooses its units, also those of an absent machine', async () => {
    const snapshot = (await fixture.cluster.units.cluster()).snapshot();
    const units = new Map(snapshot.units);
    for (const [name, unit] of units) {
      if (name === 'web@1.service')
        units.set(name, { ...unit, project: { name: 'shop', revision: 1 } });
    }
    const records = { ...snapshot, units, projects: new Set(['shop']), machines: new Map() };
    expect(machinesToPollForUsage(records, { project: 'shop' })).toEqual([
      { machine: there, presence: undefined, units: new Set(['web@1.service']) },
    ]);
  });

  test.each([
    ['unit=', 'invalid-input'],
    ['machine=box', 'invalid-input'],
    ['project=shop', 'not-found'],
  ])('%s is refused', async (query, code) => {
    expect(await use(query)).toMatchObject({ error: { code } });
  });
});

test('a server may ask a worker, but a worker no other machine', async () => {
  const cluster = await TrustedCluster.open();
  try {
    const worker = await cluster.serve(there, 'worker', await cluster.enrol('worker', there));
    await cluster.root.writeUnits([{ name: 'a.service', file }]);
    await cluster.placed.assign('a.service', here);
    const { modRevision } = await cluster.placed.assign('a.service', there);
    await (await cluster.placed.units.cluster()).atLeast(modRevision, 20_000);
    expect((await cluster.root.use({})).machines).toHaveLength(2);
    const local = createApiClient({ endpoint: `unix:${worker.socket}` });
    await expect(local.use({})).rejects.toMatchObject({ code: 'forbidden' });
    expect((await local.use({ machine: there })).machines).toHaveLength(1);
  } finally {
    await cluster.close();
  }
});

function askSome(count: number, peers: Peers, clock = new VirtualClock()) {
  const common = { presence: { apiUrl: 'unused' }, units: new Set<string>() };
  const chosen = Array.from({ length: count }, (_, i) => ({ machine: `m${i}`, ...common }));
  return collectUsage(chosen, { peers, clock, self }, new AbortController().signal);
}

test.each([
  ['an unknown path', 404, '{}', 'failed'],
  ['an error', 503, '{}', 'failed'],
  ['no JSON', 200, '<', 'failed'],
  ['other fields', 200, '{"at":1,"units":[{}]}', 'failed'],
  ['too much', 200, '{"at":1,"units":[]}'.padEnd(3e6), 'failed'],
])('a machine that answers with %s is named', async (_, status, text, code) => {
  const answer = await askSome(
    1,
    fakePeers(async () => ({ status, text })),
  );
  expect(answer).toMatchObject({ machines: [], missing: [{ machine: 'm0', code }] });
});

test('silent machines are asked 32 at a time, and the round ends before the client gives up', async () => {
  const clock = new VirtualClock();
  const calls: (AbortSignal | undefined)[] = [];
  const round = askSome(
    1000,
    fakePeers(({ signal }) => new Promise(() => void calls.push(signal))),
    clock,
  );
  await clock.advance(2999);
  expect(calls).toHaveLength(32);
  await clock.advance(16_000);
  const { missing } = await round;
  expect(missing).toHaveLength(1000);
  expect(missing.filter(({ code }) => code === 'silent')).toHaveLength(calls.length);
  expect(calls.every((signal) => signal?.aborted)).toBe(true);
});
