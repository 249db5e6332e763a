import { ApiFixture } from '../testing/fixture.ts';
import type { Answer } from '../testing/fixture.ts';

let fixture: ApiFixture;
beforeEach(async () => {
  fixture = await ApiFixture.open();
});
afterEach(() => fixture.close());

const set = (body: unknown): Promise<Answer> =>
  fixture.request('PATCH', '/v1/cluster', { body, headers: { 'muster-user': 'kim' } });
const policy = async (): Promise<unknown> =>
  JSON.parse((await fixture.request('GET', '/v1/cluster')).text).policy;

test('the default policy applies until it is set', async () => {
  expect(await policy()).toEqual({
    placement: 'spread',
    rebalance: 'manual',
    etcd: 'default',
    origin: null,
  });
  const { status, text } = await set({ placement: 'pack' });
  expect(status).toBe(200);
  const body: unknown = JSON.parse(text);
  expect(body).toMatchObject({ placement: 'pack', origin: { by: expect.stringMatching(/^kim/) } });
  expect(await policy()).toEqual(body);
});

test('each setting can be changed alone', async () => {
  await set({ rebalance: 'auto' });
  await set({ placement: 'pack' });
  expect(await policy()).toMatchObject({ placement: 'pack', rebalance: 'auto' });
  await set({ rebalance: 'manual' });
  expect(await policy()).toMatchObject({ placement: 'pack', rebalance: 'manual' });
});

test('etcd=large needs an etcd that muster runs', async () => {
  const outcome = async (etcd: string): Promise<unknown> => {
    const { error, ...body } = JSON.parse((await set({ etcd })).text);
    return error?.code ?? body.etcd;
  };
  expect([await outcome('large'), await outcome('default')]).toEqual(['own-etcd', 'default']);
  await fixture.close();
  const survey = { servers: [] };
  const servers = { isManaged: true, look: async () => survey, recent: async () => survey };
  fixture = await ApiFixture.open({ servers });
  expect(await outcome('large')).toBe('large');
  await set({ placement: 'pack' });
  expect(await policy()).toMatchObject({ placement: 'pack', etcd: 'large' });
  expect(await outcome('default')).toBe('default');
});

test('packages are checked, and outlast other changes', async () => {
  expect((await set({ packages: ['openssh-server-'] })).status).toBe(400);
  await set({ packages: ['nodejs', 'g++', 'nodejs'] });
  await set({ placement: 'pack' });
  expect(await policy()).toMatchObject({ packages: ['nodejs', 'g++'] });
  await set({ packages: [] });
  expect(await policy()).not.toHaveProperty('packages');
});

test('changes at the same time are not lost', async () => {
  fixture.cluster.beforeWrite = () => {
    fixture.cluster.beforeWrite = () => Promise.resolve();
    return fixture.cluster.setPolicy('spread');
  };
  expect((await set({ placement: 'pack' })).status).toBe(200);
  expect(await policy()).toMatchObject({ placement: 'pack' });
  fixture.cluster.beforeWrite = () => fixture.cluster.setPolicy('pack');
  const { status, text } = await set({ placement: 'spread' });
  expect([status, JSON.parse(text).error.message]).toEqual([
    409,
    'the policy is being changed by others, try again',
  ]);
});

test.each([
  [{}, 'body must have placement, rebalance, etcd, packages or dismiss'],
  [{ rebalance: 'always' }, 'rebalance must be one of manual, auto'],
  [{ placement: 'tight' }, 'placement must be one of spread, pack'],
  [
    { placement: 'pack', ttl: 8 },
    'body has the unknown key "ttl"; known are placement, rebalance, etcd, packages, dismiss',
  ],
  [['pack'], 'body must be an object'],
])('%j is refused', async (body, message) => {
  const { status, text } = await set(body);
  expect([status, JSON.parse(text).error.message]).toEqual([400, message]);
  expect(await policy()).toMatchObject({ placement: 'spread' });
});
