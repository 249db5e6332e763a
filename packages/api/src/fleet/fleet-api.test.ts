import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { ApiFixture, here, requestAt } from '../testing/fixture.ts';
import type { Answer, Sent } from '../testing/fixture.ts';

const there = 'b'.repeat(32);
const options = [{ section: 'Service', name: 'ExecStart', value: '/bin/sleep 3000' }];
const hash = '7dc08eb00f0c705e84a61e030d98e8cc3c994954';
const everywhere = [...options, { section: 'X-Fleet', name: 'Global', value: 'true' }];
const json = 'application/json';

let fixture: ApiFixture;
beforeEach(async () => {
  fixture = await ApiFixture.open({ fleetTokenLimit: 2 });
});
afterEach(() => fixture.close());

async function get(path: string): Promise<unknown> {
  const answer = await fixture.request('GET', path);
  expect(answer).toMatchObject({ status: 200, headers: { 'content-type': json } });
  return JSON.parse(answer.text);
}

const put = (name: string, body: object): Promise<Answer> =>
  fixture.request('PUT', `/fleet/v1/units/${encodeURIComponent(name)}`, { body });

async function refused(method: string, path: string, sent?: Sent): Promise<unknown> {
  const before = fixture.cluster.store.revision;
  const answer = await fixture.request(method, path, sent);
  expect(fixture.cluster.store.revision).toBe(before);
  if (method === 'HEAD') return answer.status;
  const { error } = JSON.parse(answer.text);
  expect(error.code).toBe(answer.status);
  return [answer.status, error.message];
}

/** Reads all pages of a list. @returns the items of each page */
async function pages(
  path: string,
  field: string,
  between?: () => Promise<void>,
): Promise<unknown[][]> {
  const all: unknown[][] = [];
  let token: string | undefined;
  for (;;) {
    const separator = path.includes('?') ? '&' : '?';
    const page = await get(
      token === undefined ? path : `${path}${separator}nextPageToken=${token}`,
    );
    const { nextPageToken, [field]: items = [] } = page as Record<string, unknown[]> & {
      nextPageToken?: string;
    };
    all.push(items);
    if (nextPageToken === undefined) return all;
    token = encodeURIComponent(nextPageToken);
    await between?.();
  }
}

describe.each(['/fleet/v1', '/v1-alpha'])('under %s', (prefix) => {
  test.each<[string, string, number, string]>([
    ['GET', '', 405, ''],
    ['PUT', '', 405, ''],
    ['GET', '/', 404, ''],
    ['GET', '/nothing', 404, ''],
    ['GET', '/units/', 404, ''],
    ['GET', '/units/a/b', 404, ''],
    ['GET', '/units/a%2Fb', 404, ''],
    ['GET', '/state/', 404, ''],
    ['GET', '/machines/x', 404, ''],
    ['GET', '/discovery/', 404, ''],
    ['POST', '/discovery', 400, 'only HTTP GET supported against this resource'],
    ['POST', '/machines', 405, 'only GET and PATCH supported against this resource'],
    ['DELETE', '/units', 405, 'only GET supported against this resource'],
    ['POST', '/units/a.service', 405, 'only GET, PUT and DELETE supported against this resource'],
    ['PUT', '/state', 405, 'only GET supported against this resource'],
    ['DELETE', '/state/a.service', 405, 'only GET supported against this resource'],
    ['GET', '/units/a.service', 404, 'unit does not exist'],
    ['GET', '/units/no-name', 404, 'unit does not exist'],
    ['DELETE', '/units/a.service', 404, 'unit does not exist'],
    ['DELETE', '/units/no-name', 404, 'unit does not exist'],
    ['GET', '/units/%zz', 400, `"${prefix}/units/%zz" is not properly percent-encoded`],
    ['GET', '/units?nextPageToken=', 400, 'EOF'],
    ['GET', '/units?nextPageToken=ZA==', 400, 'unexpected EOF'],
    ['GET', '/units?nextPageToken=AgA', 400, 'illegal base64 data at input byte 3'],
    ['GET', '/state?nextPageToken=ZAABAA==', 400, 'token limit must be 2'],
    ['GET', '/machines?nextPageToken=AgAAAA==', 400, 'token page must be greater than zero'],
    ['GET', '/units?nextPageToken=A&nextPageToken=B', 400, 'too many values for page token'],
  ])('%s %s is answered with %d %j', async (method, path, status, message) => {
    expect(await refused(method, `${prefix}${path}`)).toEqual([status, message]);
  });

  test.each(['/machines', '/units', '/units/a.service', '/state', '/state/a.service'])(
    'HEAD %s is not supported',
    async (path) => {
      expect(await refused('HEAD', `${prefix}${path}`)).toBe(405);
    },
  );

  test('the same resources are served', async () => {
    expect((await put('a.service', { options })).status).toBe(201);
    expect(await get(`${prefix}/units?alt=json`)).toEqual({
      units: [{ name: 'a.service', desiredState: 'inactive', currentState: 'inactive', options }],
    });
    expect(await get(`${prefix}/discovery`)).toMatchObject({ id: 'fleet:v1' });
  });

  test('a path that is not normalised is redirected', async () => {
    const { status, headers } = await fixture.request(
      'GET',
      `${prefix}//x/../units/a%40%3f.b?alt=json`,
    );
    expect([status, headers.location]).toEqual([301, `${prefix}/units/a%40%3F.b?alt=json`]);
  });
});

test('the root supports no method', async () => {
  expect(await refused('GET', '/')).toEqual([405, '']);
});

test('an empty cluster has empty lists', async () => {
  await fixture.cluster.removeMachine(here);
  for (const list of ['units', 'state', 'machines']) {
    expect(await get(`/fleet/v1/${list}`)).toEqual({});
  }
});

describe('PUT', () => {
  test('launched starts a launched unit that is down, and loaded does not stop a loaded unit', async () => {
    const { cluster } = fixture;
    await put('a.service', { options, desiredState: 'launched' });
    cluster.report(await cluster.assign('a.service', here));
    expect((await put('a.service', { desiredState: 'launched' })).status).toBe(204);
    expect((await cluster.unit('a.service'))?.perMachine).toBeUndefined();
    cluster.report(await cluster.assign('a.service', here), { activeState: 'inactive' });
    expect((await put('a.service', { desiredState: 'launched' })).status).toBe(204);
    const perMachine = { [here]: { restarts: 0, starts: 1 } };
    expect(await cluster.unit('a.service')).toMatchObject({ perMachine });
    await put('a.service', { desiredState: 'loaded' });
    cluster.report(await cluster.assign('a.service', here));
    const before = await cluster.unit('a.service');
    expect((await put('a.service', { desiredState: 'loaded' })).status).toBe(204);
    expect(await cluster.unit('a.service')).toEqual(before);
  });

  test('creates, updates and replaces', async () => {
    const created = await put('a.service', { name: 'a.service', options });
    expect(created).toMatchObject({ status: 201, text: '' });
    expect(created.headers['content-type']).toBeUndefined();
    expect(created.headers['server']).toBe('musterd/0.8.0');
    expect(await fixture.cluster.fileHashes()).toEqual([hash]);
    const updated = await put('a.service', { desiredState: 'launched' });
    expect(updated).toMatchObject({ status: 204, text: '' });
    expect(updated.headers['content-type']).toBeUndefined();
    expect(await fixture.cluster.unit('a.service')).toMatchObject({ desiredState: 'launched' });
    const before = await fixture.cluster.unit('a.service');
    const more = [...options, { section: 'Service', name: 'Restart', value: 'always' }];
    expect((await put('a.service', { options: more })).status).toBe(201);
    expect(await fixture.cluster.unit('a.service')).toMatchObject({
      desiredState: 'inactive',
      createRevision: before?.createRevision,
    });
    expect(await get('/fleet/v1/units/a.service')).toMatchObject({ options: more });
  });

  test('writes nothing when the unit is already as requested', async () => {
    await put('a.service', { options, desiredState: 'loaded' });
    const before = fixture.cluster.store.revision;
    expect((await put('a.service', { options, desiredState: 'loaded' })).status).toBe(204);
    expect(fixture.cluster.store.revision).toBe(before);
  });

  test.each<[string, Sent, number, string]>([
    ['no content type', { body: '{}' }, 415, 'expected 1 Content-Type, got 0'],
    [
      'two content types',
      { body: '{}', headers: { 'content-type': [json, json] } },
      415,
      'expected 1 Content-Type, got 2',
    ],
    [
      'another content type',
      { body: '{}', headers: { 'content-type': 'text/json' } },
      415,
      'only acceptable Content-Type is application/json',
    ],
    ['no body', { headers: { 'content-type': json } }, 400, 'unable to decode body: EOF'],
    [
      'a body that is too large',
      { headers: { 'content-type': json, 'content-length': '99999999' } },
      413,
      'the body is larger than 8388608 bytes',
    ],
    ['a list', { body: [] }, 400, 'unable to decode body: the body must be an object'],
    [
      'a null option',
      { body: { options: [null] } },
      400,
      'unable to decode body: options[0] must be an object',
    ],
    [
      'another name',
      { body: { name: 'b.service', options } },
      400,
      'name in URL "a.service" differs from unit name in request body "b.service"',
    ],
    ['no options', { body: {} }, 409, 'unit does not exist and options field empty'],
    [
      'an invalid desired state',
      { body: { options, desiredState: 'running' } },
      400,
      'invalid desiredState "running": must be inactive, loaded, launched',
    ],
  ])('%s is refused', async (_what, sent, status, message) => {
    expect(await refused('PUT', '/fleet/v1/units/a.service', sent)).toEqual([status, message]);
  });

  test('parameters of the content type and the case of keys do not matter, nor do unknown keys', async () => {
    const headers = { 'content-type': 'Application/JSON; charset=utf-8' };
    const body = JSON.stringify({
      Name: 'a.service',
      OPTIONS: options,
      kind: 'x',
      desiredState: null,
    });
    const answer = await fixture.request('PUT', '/fleet/v1/units/a.service?alt=json', {
      headers,
      body,
    });
    expect(answer.status).toBe(201);
  });

  test('tries again when another client changes the unit meanwhile', async () => {
    await put('a.service', { options });
    let times = 2;
    fixture.cluster.beforeWrite = async () => {
      if (times-- > 0) await fixture.cluster.touch('a.service', { restart: true });
    };
    expect((await put('a.service', { desiredState: 'loaded' })).status).toBe(204);
    expect(await fixture.cluster.unit('a.service')).toMatchObject({
      desiredState: 'loaded',
      restarts: 2,
    });
    fixture.cluster.beforeWrite = () => fixture.cluster.touch('a.service');
    const busy = await put('a.service', { desiredState: 'launched' });
    expect([busy.status, JSON.parse(busy.text).error.message]).toEqual([
      409,
      'unit "a.service" is being changed by others, try again',
    ]);
  });

  test('of two requests that create the same unit, the second finds it there', async () => {
    const answers = await Promise.all([
      put('a.service', { options }),
      put('a.service', { options }),
    ]);
    expect(new Set(answers.map(({ status }) => status))).toEqual(new Set([201, 409]));
  });
});

test('DELETE destroys', async () => {
  await put('a.service', { options });
  expect(await fixture.request('DELETE', '/fleet/v1/units/a.service')).toMatchObject({
    status: 204,
    text: '',
  });
  expect(await fixture.cluster.unitNames()).toEqual([]);
  expect(await get('/fleet/v1/units')).toEqual({});
});

test('names are percent-encoded', async () => {
  await put('a@1.service', { options });
  await fixture.request('PUT', '/fleet/v1/units/b%5Cx2d.service', { body: { options } });
  expect(await fixture.cluster.unitNames()).toEqual(['a@1.service', 'b\\x2d.service']);
  expect(await get('/fleet/v1/units/a%401.service')).toMatchObject({ name: 'a@1.service' });
  expect(await get('/fleet/v1/units/a@1.service')).toMatchObject({ name: 'a@1.service' });
});

describe('responses', () => {
  beforeEach(() => fixture.cluster.addMachine(there, null, { awaySince: 5 }));

  test('a unit has its machine and its current state', async () => {
    await put('a.service', { options, desiredState: 'launched' });
    const unit = { name: 'a.service', desiredState: 'launched', options };
    expect(await get('/fleet/v1/units/a.service')).toEqual({ ...unit, currentState: 'inactive' });
    expect(await get('/fleet/v1/state/a.service')).toEqual({});
    const assignment = await fixture.cluster.assign('a.service', here);
    expect(await get('/fleet/v1/units/a.service')).toEqual({
      ...unit,
      currentState: 'inactive',
      machineID: here,
    });
    fixture.cluster.report(assignment);
    const expected = { ...unit, currentState: 'launched', machineID: here };
    expect(await get('/fleet/v1/units/a.service')).toEqual(expected);
    expect(await get('/fleet/v1/units')).toEqual({ units: [expected] });
    const state = {
      name: 'a.service',
      hash,
      machineID: here,
      systemdActiveState: 'active',
      systemdLoadState: 'loaded',
      systemdSubState: 'running',
    };
    expect(await get('/fleet/v1/state/a.service')).toEqual(state);
    expect(await get('/fleet/v1/state')).toEqual({ states: [state] });
  });

  test('a single global unit has no current state, and it is inactive in the list', async () => {
    fixture.cluster.behaviour = () => 'runs';
    await put('g.service', { options: everywhere, desiredState: 'launched' });
    const unit = { name: 'g.service', desiredState: 'launched', options: everywhere };
    expect(await get('/fleet/v1/units/g.service')).toEqual(unit);
    expect(await get('/fleet/v1/units')).toEqual({
      units: [{ ...unit, currentState: 'inactive' }],
    });
  });

  test('states by unit and machine, filtered by exact match', async () => {
    fixture.cluster.behaviour = () => 'runs';
    await put('b.service', { options: everywhere, desiredState: 'launched' });
    await put('a.service', { options, desiredState: 'launched' });
    const seen = async (query: string): Promise<unknown[]> => {
      const all = (await pages(`/fleet/v1/state${query}`, 'states')).flat();
      return all.map((state) => Object(state)).map(({ name, machineID }) => [name, machineID[0]]);
    };
    expect(await seen('')).toEqual([
      ['a.service', 'a'],
      ['b.service', 'a'],
      ['b.service', 'b'],
    ]);
    expect(await seen(`?machineID=${there}&machineID=${here}`)).toEqual([['b.service', 'b']]);
    expect(await seen('?unitName=b.service')).toHaveLength(2);
    expect(await seen(`?unitName=a.service&machineID=${there}`)).toEqual([]);
    expect(await seen('?unitName=b')).toEqual([]);
    expect(await seen('?unitName=&machineID=')).toHaveLength(3);
  });

  test('an invalid hash is omitted from a state', async () => {
    await put('a.service', { options, desiredState: 'launched' });
    fixture.cluster.report(await fixture.cluster.assign('a.service', here), { hash: '' });
    expect(await get('/fleet/v1/state/a.service')).not.toHaveProperty('hash');
  });

  test('of several states, that of the holder is shown', async () => {
    await put('a.service', { options, desiredState: 'launched' });
    const old = await fixture.cluster.assign('a.service', here);
    fixture.cluster.report(old, { activeState: 'failed' });
    fixture.cluster.report(await fixture.cluster.assign('a.service', there));
    await fixture.cluster.assign('a.service', here);
    expect(await get('/fleet/v1/state/a.service')).toMatchObject({ machineID: there });
  });

  test('machines include those that are away', async () => {
    expect(await get('/fleet/v1/machines')).toEqual({
      machines: [{ id: here, primaryIP: '10.0.0.1', metadata: { region: 'eu' } }, { id: there }],
    });
  });

  test('a unit whose content is missing is listed without options', async () => {
    fixture.cluster.store.put(
      '/muster/unit/x.service',
      JSON.stringify({ hash, desiredState: 'loaded', restarts: 0, origin: { by: 'x' }, nonce: '' }),
    );
    const unit = { name: 'x.service', desiredState: 'loaded', currentState: 'inactive' };
    expect(await get('/fleet/v1/units/x.service')).toEqual(unit);
    expect(await get('/fleet/v1/units')).toEqual({ units: [unit] });
    expect((await put('x.service', { options, desiredState: 'loaded' })).status).toBe(204);
    expect(await get('/fleet/v1/units/x.service')).toEqual({ ...unit, options });
  });
});

describe('PATCH /machines', () => {
  const patch = (body: unknown): Promise<Answer> =>
    fixture.request('PATCH', '/fleet/v1/machines', { body: JSON.stringify(body) });

  test('sets and removes metadata, with both formats of a value', async () => {
    const answer = await patch([
      { op: 'add', path: `/${here}/metadata/disk`, value: 'ssd' },
      { op: 'replace', path: `/${here}/metadata/zone`, value: { value: 'z1' } },
      { op: 'remove', path: `/${here}/metadata/region` },
      { op: 'add', path: `/${there}/metadata/disk`, value: 'hdd' },
    ]);
    expect(answer).toMatchObject({ status: 204, text: '', headers: { 'content-type': json } });
    const machine = { id: here, primaryIP: '10.0.0.1', metadata: { disk: 'ssd', zone: 'z1' } };
    expect(await get('/fleet/v1/machines')).toEqual({ machines: [machine] });
    fixture.cluster.addMachine(there, null);
    await pages('/fleet/v1/machines', 'machines');
    const view = await fixture.cluster.units.cluster();
    const { machines } = (await get('/fleet/v1/machines')) as { machines: unknown[] };
    expect(view.snapshot().settings.get(there)?.metadata).toEqual({ disk: 'hdd' });
    expect(machines).toContainEqual(machine);
  });

  test.each<[unknown, string]>([
    [{}, 'unable to decode body: the body must be an array'],
    [[1], 'unable to decode body: [0] must be an object'],
    [[{ op: 1 }], 'unable to decode body: [0].op must be a string'],
    [[null], 'invalid op: expect add, remove, or replace'],
    [[{ op: 'move' }], 'invalid op: expect add, remove, or replace'],
    [[{ op: 'add', path: '/x' }], 'machine metadata path invalid'],
    [
      [
        { op: 'add', path: `/${here}/metadata/good`, value: 'x' },
        { op: 'add', path: `/${here}/metadata/bad` },
      ],
      'invalid value: add and replace require a value',
    ],
  ])('%j stores nothing', async (body, message) => {
    const sent = { body: JSON.stringify(body) };
    expect(await refused('PATCH', '/fleet/v1/machines', sent)).toEqual([400, message]);
  });

  test('too much metadata for one machine is refused for all machines', async () => {
    const value = 'x'.repeat(1000);
    const many = Array.from({ length: 300 }, (_, i) => {
      return { op: 'add', path: `/${there}/metadata/k${i}`, value };
    });
    const body = JSON.stringify([{ op: 'add', path: `/${here}/metadata/k`, value }, ...many]);
    const message = `the metadata set for machine ${there} would take 302891 bytes, more than the 262144 that are kept`;
    expect(await refused('PATCH', '/fleet/v1/machines', { body })).toEqual([400, message]);
    const url = `/v1/machines/${there}/metadata`;
    const ours = Object.fromEntries(many.map((_op, i) => [`k${i}`, value]));
    const answer = await fixture.request('PATCH', url, { body: ours });
    expect(answer.status).toBe(400);
    expect(JSON.parse(answer.text).error).toEqual({ code: 'invalid-input', message });
  });

  test('an empty list is accepted', async () => {
    for (const body of [[], null]) expect((await patch(body)).status).toBe(204);
  });
});

describe('pages', () => {
  const names = (items: unknown[]): string[] => items.map((item) => Object(item).name);
  const letters = ['a', 'b', 'c', 'd', 'e'].map((letter) => `${letter}.service`);
  beforeEach(async () => {
    for (const name of letters) await put(name, { options });
  });

  test('contain all items, and no page is empty', async () => {
    const all = await pages('/fleet/v1/units', 'units');
    expect(all.map(names)).toEqual([letters.slice(0, 2), letters.slice(2, 4), letters.slice(4)]);
    await fixture.request('DELETE', '/fleet/v1/units/e.service');
    expect((await pages('/fleet/v1/units', 'units')).map(names)).toEqual([
      letters.slice(0, 2),
      letters.slice(2, 4),
    ]);
  });

  test('come from one snapshot', async () => {
    const all = await pages('/fleet/v1/units', 'units', async () => {
      await fixture.request('DELETE', '/fleet/v1/units/d.service');
      await put('c.service', { desiredState: 'launched' });
      await put('aa.service', { options });
      await put('dd.service', { options });
    });
    expect(names(all.flat())).toEqual(letters);
    expect(all.flat().map((item) => Object(item).desiredState)).toEqual(
      letters.map(() => 'inactive'),
    );
    const now = ['a', 'aa', 'b', 'c', 'dd', 'e'].map((name) => `${name}.service`);
    expect(names((await pages('/fleet/v1/units', 'units')).flat())).toEqual(now);
  });

  test('continue on another server after the last item', async () => {
    const other = `${fixture.socketPath}2`;
    await fixture.serve(other, { fleetTokenLimit: 2 });
    const first = (await get('/fleet/v1/units')) as { nextPageToken: string };
    await fixture.request('DELETE', '/fleet/v1/units/b.service');
    await put('aa.service', { options });
    const token = encodeURIComponent(first.nextPageToken);
    const second = await requestAt(other, 'GET', `/fleet/v1/units?nextPageToken=${token}`);
    expect(names(JSON.parse(second.text).units)).toEqual(['c.service', 'd.service']);
  });

  test('continue on another server from a snapshot that is not older', async () => {
    const view = await fixture.cluster.units.cluster();
    const requests: number[] = [];
    const atLeast = (revision: number, timeoutMs: number): Promise<ClusterSnapshot> => {
      requests.push(revision);
      return view.atLeast(revision, timeoutMs);
    };
    const units = { ...fixture.cluster.units, cluster: async () => ({ ...view, atLeast }) };
    const other = `${fixture.socketPath}2`;
    await fixture.serve(other, { units, fleetTokenLimit: 2 });
    const first = (await get('/fleet/v1/units')) as { nextPageToken: string };
    const { revision } = fixture.cluster.store;
    const token = encodeURIComponent(first.nextPageToken);
    await requestAt(other, 'GET', `/fleet/v1/units?nextPageToken=${token}`);
    expect(requests).toEqual([revision]);
  });

  test('accept fleet’s own tokens, which begin like those of muster', async () => {
    const { nextPageToken } = (await get('/fleet/v1/units')) as { nextPageToken: string };
    expect(Buffer.from(nextPageToken, 'base64').subarray(0, 4)).toEqual(Buffer.from([2, 0, 2, 0]));
    const third = (await get('/fleet/v1/units?nextPageToken=AgADAA==')) as { units: unknown[] };
    expect(names(third.units)).toEqual(['e.service']);
    expect(await get('/fleet/v1/units?nextPageToken=AgAEAA==')).toEqual({});
    expect(await get('/fleet/v1/units?nextPageToken=AgD__w==')).toEqual({});
  });

  test('refuse a token of another list', async () => {
    const { nextPageToken } = (await get('/fleet/v1/units')) as { nextPageToken: string };
    const path = `/fleet/v1/machines?nextPageToken=${encodeURIComponent(nextPageToken)}`;
    expect(await get(path)).toEqual({});
  });
});

test('a list is never older than any earlier response', async () => {
  const view = await fixture.cluster.units.cluster();
  let requests = 0;
  const atLeast = (revision: number, timeoutMs: number): Promise<ClusterSnapshot> => {
    requests = revision;
    return view.atLeast(revision, timeoutMs);
  };
  const units = { ...fixture.cluster.units, cluster: async () => ({ ...view, atLeast }) };
  const socketPath = `${fixture.socketPath}2`;
  await fixture.serve(socketPath, { units });
  const send = async (method: string, path: string, body?: unknown): Promise<void> => {
    const { status } = await requestAt(socketPath, method, `/fleet/v1/${path}`, { body });
    expect(status).toBeLessThan(300);
  };
  const { store } = fixture.cluster;
  const listed = async (): Promise<number> => {
    await send('GET', 'units');
    return requests;
  };
  await send('PUT', 'units/a.service', { options, desiredState: 'launched' });
  expect(await listed()).toBe(store.revision);
  await send('PATCH', 'machines', [{ op: 'add', path: `/${here}/metadata/k`, value: 'v' }]);
  expect(await listed()).toBe(store.revision);
  fixture.cluster.report(await fixture.cluster.assign('a.service', here));
  expect(await listed()).toBeLessThan(store.revision);
  await send('GET', 'units/a.service');
  expect(await listed()).toBe(store.revision);
  await fixture.request('PUT', '/fleet/v1/units/b.service', { body: { options } });
  expect(await listed()).toBeLessThan(store.revision);
  await send('PUT', 'units/b.service', { options, desiredState: 'inactive' });
  expect(await listed()).toBe(store.revision);
  await send('DELETE', 'units/a.service');
  expect(await listed()).toBe(store.revision);
});

test('the token limit must be in range', async () => {
  for (const fleetTokenLimit of [0, 65_536, 1.5]) {
    await expect(ApiFixture.open({ fleetTokenLimit })).rejects.toThrow('the token limit must be');
  }
});

test('every path reports that etcd does not answer', async () => {
  await put('a.service', { options });
  fixture.cluster.store.outage(true);
  for (const [method, path] of [
    ['GET', '/'],
    ['GET', '/fleet/v1/units'],
    ['GET', '/fleet/v1/units/a.service'],
    ['PUT', '/fleet/v1/units/a.service'],
    ['DELETE', '/v1-alpha/units/a.service'],
    ['GET', '/fleet/v1/state/a.service'],
    ['PATCH', '/fleet/v1/machines'],
    ['GET', '/fleet/v1/discovery'],
    ['GET', '/fleet/v1/nothing'],
  ] as const) {
    expect(await refused(method, path)).toEqual([
      503,
      'fleet server unable to communicate with etcd',
    ]);
  }
});

test('a wiped etcd is reported like an outage', async () => {
  await put('a.service', { options });
  await get('/fleet/v1/units');
  fixture.cluster.store.wipe();
  let answer = await fixture.request('GET', '/fleet/v1/units/a.service');
  // The server notices this only with the next message of its watch.
  while (answer.status !== 503) answer = await fixture.request('GET', '/fleet/v1/units/a.service');
  expect(await refused('GET', '/fleet/v1/units/a.service')).toEqual([
    503,
    'fleet server unable to communicate with etcd',
  ]);
});

test('a unit with Backup= is refused, because it would get no backups', async () => {
  const more = [
    { section: 'Service', name: 'StateDirectory', value: 'db' },
    { section: 'X-Fleet', name: 'Sticky', value: 'yes' },
    { section: 'X-Fleet', name: 'Backup', value: 'daily' },
  ];
  const body = { desiredState: 'launched', options: [...options, ...more] };
  expect(await refused('PUT', '/fleet/v1/units/db.service', { body })).toEqual([
    409,
    expect.stringContaining('needs a project'),
  ]);
});
