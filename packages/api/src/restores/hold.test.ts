import { recordVersion } from '@muster/core/model/releases';
import { apiOperations } from '../operations.ts';
import { ApiFixture, here } from '../testing/fixture.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

const file = '[Service]\nExecStart=/bin/sleep 1\n';
const web = { name: 'web.service', file, desiredState: 'launched' };
const gone = 'b'.repeat(32);
const value = Buffer.from('secret').toString('base64');
let api: ApiFixture;

beforeEach(async () => {
  api = await ApiFixture.open();
  api.cluster.addMachine(here, '10.0.0.1', { recordVersion });
});
afterEach(() => api.close());

const send = async (method: string, path: string, body?: object) => {
  const { status, text } = await api.request(method, path, { body });
  return { status, ...JSON.parse(text || '{}').error };
};
const refusal = {
  status: 409,
  code: 'restore-held',
  message: expect.stringContaining('"musterctl accept"'),
};

test('each operation that changes units is refused, and writes nothing', async () => {
  await api.cluster.restore();
  const { revision } = api.cluster.store;
  const declared: OperationsByPath = apiOperations;
  const refused: string[] = [];
  for (const [path, methods] of Object.entries(declared)) {
    for (const [method, { changesUnits }] of Object.entries(methods)) {
      if (changesUnits !== true) continue;
      expect(await send(method, path.replace(/\{\w+\}/, 'web.service'), {})).toEqual(refusal);
      refused.push(`${method} ${path}`);
    }
  }
  expect(refused).toEqual(
    expect.arrayContaining([
      'POST /v1/units/{name}/move',
      'POST /v1/units/{name}/retry',
      'PUT /v1/machines/{id}/drain',
      'PUT /v1/machines/{id}/reboot',
      'PATCH /v1/machines/{id}/metadata',
      'POST /v1/brake/release',
      'POST /v1/rebalance',
      'POST /v1/projects/{project}/retry',
      'DELETE /v1/credentials/{credential}',
    ]),
  );
  expect(await send('POST', '/v1/units', { units: [web] })).toEqual(refusal);
  const sync = { hash: 'a'.repeat(64), before: null };
  for (const body of [{ units: [web] }, { units: [web], sync }, { undo: 1, sync }])
    expect(await send('POST', '/v1/projects/shop/revisions', body)).toEqual(refusal);
  expect(await send('PUT', '/v1/units/web.service', web)).toEqual(refusal);
  expect(await send('PUT', '/v1/credentials/key', { value })).toEqual(refusal);
  for (const method of ['PUT', 'DELETE'])
    expect(await send(method, '/fleet/v1/units/web.service', {})).toEqual({
      ...refusal,
      code: 409,
    });
  expect(api.cluster.store.revision).toBe(revision);
});

test('what changes no unit works during the hold', async () => {
  api.cluster.addMachine(gone, '10.0.0.2', { recordVersion });
  await api.cluster.restore();
  const answers = [
    await send('GET', '/v1/units'),
    await send('GET', '/fleet/v1/units'),
    await send('POST', '/v1/plan', { units: [web], destroy: [] }),
    await send('PUT', `/v1/machines/${gone}/cordon`, {}),
    await send('DELETE', `/v1/machines/${gone}/cordon`),
    await send('PUT', '/v1/credentials/key', { value, restart: false }),
  ];
  expect(answers).toEqual(answers.map(() => ({ status: 200 })));
});

test('only stop, unload and destroy pass, and only until the restore is accepted', async () => {
  const path = '/v1/units/web.service';
  const stop = { desiredState: 'loaded', stop: true };
  const unload = { desiredState: 'inactive' };
  await send('PUT', path, web);
  await api.cluster.restore();
  const replace = { ...unload, file: `${file}Nice=1\n`, replace: true };
  for (const body of [replace, { restart: true }, { desiredState: 'loaded' }])
    expect(await send('PUT', path, body)).toEqual(refusal);
  await api.cluster.restore({ hold: 'accepted' });
  expect([await send('PUT', path, stop), await send('DELETE', path)]).toEqual([refusal, refusal]);
  await api.cluster.restore({ hold: 'held' });
  for (const body of [stop, unload]) expect(await send('PUT', path, body)).toEqual({ status: 200 });
  expect(await send('DELETE', path)).toEqual({ status: 200 });
});

test.each([{ undo: 1 }, { destroy: true }])(
  '%j passes until the restore is accepted',
  async (body) => {
    const path = '/v1/projects/shop/revisions';
    await send('POST', path, { units: [web] });
    await send('POST', path, { units: [{ ...web, file: `${file}Nice=1\n` }] });
    await api.cluster.restore({ hold: 'accepted' });
    expect(await send('POST', path, body)).toEqual(refusal);
    await api.cluster.restore({ hold: 'held' });
    expect(await send('POST', path, body)).toEqual({ status: 202 });
  },
);

test('the hold lasts until the leader has ended it', async () => {
  await api.cluster.restore({ hold: 'accepted' });
  expect(await send('POST', '/v1/units', { units: [web] })).toEqual(refusal);
  await api.cluster.restore({ hold: 'over' });
  expect(await send('POST', '/v1/units', { units: [web] })).toEqual({ status: 200 });
});

test('a hold that begins between the check and the write stops the write', async () => {
  api.cluster.beforeWrite = () => api.cluster.restore();
  expect(await send('POST', '/v1/units', { units: [web] })).toEqual(refusal);
  expect(await api.cluster.unitNames()).toEqual([]);
});

test('a record that changes without a hold stops no write', async () => {
  await send('POST', '/v1/units', { units: [web] });
  await api.cluster.restore({ hold: 'over' });
  expect(await send('DELETE', '/v1/units/web.service')).toEqual({ status: 200 });
});
