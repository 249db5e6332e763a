import { once } from 'node:events';
import { get } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { gunzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { createApiClient } from '@muster/client/client';
import type { ApiClient } from '@muster/client/client';
import type { clusterListClient } from '../../../client/src/list-client.ts';
import { ApiFixture, here } from '../testing/fixture.ts';
import { ListDeltaHistory } from './list-history.ts';

jest.setTimeout(120_000);

const file = '[Service]\nExecStart=/bin/true\n';
const launched = (name: string) => ({ name, file, desiredState: 'launched' as const });

let api: ApiFixture;
let client: ApiClient;

beforeEach(async () => {
  api = await ApiFixture.open();
  api.cluster.behaviour = () => 'runs';
  client = createApiClient({ endpoint: `unix:${api.socketPath}` });
});
afterEach(() => api.close());

const read = async (path: string) => JSON.parse((await api.request('GET', path)).text);

async function listsOf(lists: ReturnType<typeof clusterListClient>): Promise<unknown> {
  const { states, pending } = await lists.statesAfter(0);
  const { machines, absent } = await lists.allMachines();
  return { states, pending, machines, absent, units: await lists.units() };
}

test('after any changes, what `since` gave equals the whole lists', async () => {
  const changes: readonly ((name: string, machine: string) => unknown)[] = [
    (name) => client.writeUnits([launched(name)]),
    (name) => client.writeUnits([{ name, file, desiredState: 'inactive' }]),
    (name) => client.destroyUnits([name]),
    (name) => api.cluster.touch(name, { restart: true }),
    (name, machine) => api.cluster.withdraw(name, machine),
    (name, machine) => api.cluster.addMachine(machine, null, { metadata: { last: name } }),
    (_, machine) => api.cluster.removeMachine(machine),
  ];
  const step = fc.record({
    change: fc.constantFrom(...changes),
    name: fc.constantFrom(
      'a.service',
      'a.service.service',
      'a@1.service',
      'a@10.service',
      'Z.service',
    ),
    machine: fc.constantFrom(...['1', 'b', 'c'].map((digit) => digit.repeat(32))),
    follower: fc.nat(5),
  });
  // Each follower skips other revisions.
  const followers = [client.followLists(), client.followLists(), client.followLists()];
  const steps = await fc.sample(step, { seed: 19, numRuns: 300 });
  for (const { change, name, machine, follower } of steps) {
    await change(name, machine);
    for (const lists of followers.slice(follower, follower + 1))
      expect(await listsOf(lists)).toEqual(await listsOf(client));
  }
});

test('only changed rows and the keys of removed ones are sent', async () => {
  await client.writeUnits(['a.service', 'b.service'].map(launched));
  const { revision } = await read('/v1/states?since=0');
  await client.writeUnits([launched('c.service')]);
  await client.destroyUnits(['a.service']);
  expect(await read(`/v1/states?since=${revision}`)).toMatchObject({
    since: revision,
    states: [{ unit: 'c.service' }],
    gone: [`a.service ${here}`],
  });
  const whole = await read('/v1/states');
  for (const unknown of [0, revision - 1, 99_999])
    expect(await read(`/v1/states?since=${unknown}`)).toEqual(whole);
  expect((await api.request('GET', '/v1/states?since=yesterday')).status).toBe(400);
});

test('a revision from before a restore, or from long ago, gets the whole list', () => {
  const history = new ListDeltaHistory<string>((row) => row);
  history.add(5, ['a']);
  history.add(5, ['b']);
  history.add(6, ['b']);
  expect([history.since(5), history.since(6)]).toEqual([null, { rows: [], gone: [] }]);
  for (let revision = 7; revision < 1100; revision++) history.add(revision, [String(revision)]);
  expect([history.since(6), history.since(1098)]).toEqual([
    null,
    { rows: ['1099'], gone: ['1098'] },
  ]);
});

test('a long list is compressed for clients that accept it', async () => {
  api.cluster.behaviour = null;
  await client.writeUnits(Array.from({ length: 400 }, (_, i) => launched(`u${i}.service`)));
  const bytesOf = async (path: string, accepted: string) => {
    const [res] = await once(
      get({
        socketPath: api.socketPath,
        path,
        agent: false,
        headers: { 'accept-encoding': accepted },
      }),
      'response',
    );
    return { encoding: res.headers['content-encoding'], body: await buffer(res) };
  };
  const plain = await bytesOf('/v1/units', 'br, gzip;q=0');
  const zipped = await bytesOf('/v1/units', 'br, gzip');
  const short = await bytesOf('/v1/machines', 'gzip');
  expect([plain.encoding, zipped.encoding, short.encoding]).toEqual([undefined, 'gzip', undefined]);
  expect(gunzipSync(zipped.body).toString()).toBe(plain.body.toString());
});

test('an absent machine has the host name that it had last, except in the list of machines', async () => {
  await client.writeUnits([launched('a.service')]);
  await client.machines();
  await api.cluster.removeMachine(here);
  expect((await read('/v1/machines')).absent[0]).not.toHaveProperty('hostname');
  expect((await read('/v1/cluster')).absent).toMatchObject([{ id: here, hostname: 'host-aa' }]);
});

test('the cluster names rolling updates as long as copies wait for their turn', async () => {
  const names = ['a@1.service', 'a@2.service'];
  await client.writeUnits(names.map(launched));
  api.cluster.behaviour = null;
  await client.writeUnits(names.map((name) => ({ name, restart: true, rolling: true })));
  await api.cluster.assign('a@1.service', here);
  expect((await read('/v1/cluster')).rolling).toEqual([
    { group: 'a@.service', waiting: 1, of: 2, why: expect.any(String) },
  ]);
  await api.cluster.assign('a@2.service', here);
  expect(await read('/v1/cluster')).not.toHaveProperty('rolling');
});
