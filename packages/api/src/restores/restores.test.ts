import { createApiClient } from '@muster/client/client';
import type { ApiClient } from '@muster/client/client';
import { recordVersion } from '@muster/core/model/releases';
import type { RestoreStatusBody } from '@muster/protocol/bodies';
import { ApiFixture, here } from '../testing/fixture.ts';
import { KeptCopies } from '../testing/kept-copies.ts';

const [worker, lost] = ['b'.repeat(32), 'c'.repeat(32)];
const fileOf = (version: number): string => `[Service]\nExecStart=/bin/sleep ${version}\n`;
const web = { name: 'web.service', desiredState: 'launched' } as const;
let api: ApiFixture;
let client: ApiClient;
let kept: KeptCopies;
let audit: object[];

/** The backup has web.service on the worker, with its first file. */
beforeEach(async () => {
  audit = [];
  api = await ApiFixture.open({ audit: (line) => audit.push(line) });
  client = createApiClient({ endpoint: `unix:${api.socketPath}`, user: 'ann' });
  kept = new KeptCopies(api.cluster);
  const self = { machineId: worker, hostname: 'w1', version: '0.1.0' };
  const apiUrl = await api.serveTcp({ self, keptFiles: kept });
  api.cluster.addMachine(here, '10.0.0.1', { recordVersion });
  api.cluster.addMachine(worker, '10.0.0.2', { recordVersion, hostname: 'w1', apiUrl });
  await client.applyProject('shop', { units: [{ ...web, file: fileOf(1) }] });
  await client.writeUnits([{ ...web, file: fileOf(1) }]);
  amend('unit/web.service', { project: { name: 'shop', revision: 1 } });
  amend('project/shop', { written: 1, done: [1] });
  api.cluster.report(await api.cluster.assign(web.name, worker));
  const machines = [
    { id: worker, hostname: 'w1', role: 'worker', address: null },
    { id: lost, hostname: 'm1', role: 'server', address: null },
  ] as const;
  await api.cluster.restore({ machines });
});
afterEach(() => api.close());

function amend(key: string, fields: object): void {
  const { store } = api.cluster;
  const before = JSON.parse(store.value(`/muster/${key}`) ?? '');
  store.put(`/muster/${key}`, JSON.stringify({ ...before, ...fields }));
}

async function read(): Promise<RestoreStatusBody> {
  const path = `/v1/restore?afterRevision=${api.cluster.store.revision}`;
  return JSON.parse((await api.request('GET', path)).text);
}

const codes = async (): Promise<string[]> =>
  (await client.problems()).causes.map(({ code }) => code);
const seen = { restore: 'restore-1', missing: [lost], starting: [] };

describe('during the hold', () => {
  test('the preview has the kept units and the machines that are not back', async () => {
    await kept.keep('api.service', worker, fileOf(2));
    expect(await read()).toMatchObject({
      restore: { hold: 'held' },
      copies: [
        { unit: 'api.service', outcome: 'kept-unknown', kept: { desiredState: 'launched' } },
      ],
      missing: [lost],
      hostnames: { [lost]: 'm1', [worker]: 'w1' },
    });
  });

  test('accepting writes once, with an event and a line in the audit log', async () => {
    const after = String(api.cluster.store.revision);
    const { revision } = await client.acceptRestore(seen);
    expect((await read()).restore?.hold).toBe('accepted');
    await client.acceptRestore(seen);
    expect(api.cluster.store.revision).toBe(revision);
    await api.cluster.restore({ hold: 'over' });
    const events = [];
    for await (const line of client.events({ after, follow: false }))
      if (line.type === 'event') events.push(line.event);
    expect(events).toMatchObject([
      { type: 'restore-accepted', by: 'ann@box' },
      { type: 'restore-over' },
    ]);
    expect(audit.at(-1)).toMatchObject({
      request: 'POST /v1/restore/accept',
      restore: 'restore-1',
    });
  });

  test('it is refused if more would happen than the operator has seen, but not if less', async () => {
    const refusal = (text: string) => ({
      code: 'stale-plan',
      message: expect.stringContaining(text),
    });
    await expect(client.acceptRestore({ ...seen, restore: 'other' })).rejects.toMatchObject(
      refusal('another restore'),
    );
    await expect(client.acceptRestore({ ...seen, missing: [] })).rejects.toMatchObject(
      refusal('missing by now: m1'),
    );
    await kept.end(web.name, worker);
    await expect(client.acceptRestore(seen)).rejects.toMatchObject(
      refusal('start by now: web.service'),
    );
    expect((await read()).restore?.hold).toBe('held');
    await kept.keep(web.name, worker, fileOf(2));
    await client.acceptRestore({ ...seen, missing: [lost, worker], starting: [web.name] });
    expect((await read()).restore?.hold).toBe('accepted');
  });

  test('it is refused while another copy of the cluster works', async () => {
    const server = { machine: here, hostname: 'box', address: '10.0.0.1', version: '0.8.0' };
    // The worker was in the other copy when it was last asked, but has registered here since.
    api.cluster.addMachine(worker, '10.0.0.2', { recordVersion, hostname: 'w1' });
    const strays = [
      { address: '10.0.0.2', reason: 'two-clusters' },
      { address: '10.0.0.7', reason: 'two-clusters' },
    ] as const;
    const health = { ...server, member: null, freeBytes: null, certificateExpiresAt: null, strays };
    const look = async () => ({ servers: [{ ...server, name: 'box', member: null, health }] });
    const endpoint = await api.serveTcp({ servers: { isManaged: true, look, recent: look } });
    const other = createApiClient({ endpoint });
    await read();
    const { refusal } = await other.restore();
    expect(refusal).toMatch(/works on 10.0.0.7.*musterctl join 10.0.0.1/);
    await expect(other.acceptRestore(seen)).rejects.toMatchObject({
      code: 'not-now',
      message: refusal,
    });
    expect((await read()).restore?.hold).toBe('held');
  });

  test('its problem is not drowned by those that only follow from it', async () => {
    api.cluster.store.put(
      '/muster/leader',
      JSON.stringify({ machine: here, apiUrl: null, recordVersion, nonce: 'n' }),
    );
    await kept.keep('api.service', here, fileOf(2));
    await api.cluster.removeMachine(worker);
    await read();
    expect(await codes()).toEqual(['restore-held']);
    await api.cluster.restore({ hold: 'over' });
    expect(await codes()).toEqual(['machine-absent', 'units-kept']);
  });
});

describe('a kept unit', () => {
  beforeEach(async () => {
    await kept.keep(web.name, worker, fileOf(2));
    await kept.keep('api.service', worker, fileOf(3));
    await api.cluster.restore({ hold: 'over' });
  });

  test('has its file, explanation and journal, also without a record', async () => {
    expect((await client.keptFiles(worker)).files).toContainEqual(
      expect.objectContaining({ unit: 'api.service', text: fileOf(3) }),
    );
    expect(await client.explain('api.service')).toMatchObject({
      status: 'placed',
      machines: [{ machine: worker, reason: 'kept: the backup does not know it' }],
    });
    expect((await api.request('GET', '/v1/units/api.service/journal')).text).toBe('api.service');
    expect(await client.unit(web.name)).toMatchObject({ keptOn: [worker] });
  });

  test('loses its file only with replace, also to the one that is stored', async () => {
    for (const more of [{}, { file: fileOf(1) }, { restart: true }])
      await expect(client.writeUnits([{ ...web, ...more }])).rejects.toMatchObject({
        code: 'kept',
      });
    const { units } = await client.writeUnits([{ ...web, file: fileOf(1), replace: true }]);
    expect(units).toMatchObject([{ result: 'updated' }]);
  });

  test('takes its own file without replace, and stays launched if that is only submitted', async () => {
    const { units } = await client.writeUnits([
      { ...web, file: fileOf(2) },
      { name: 'api.service', file: fileOf(3) },
    ]);
    expect(units).toMatchObject([
      { result: 'updated', desiredState: 'launched' },
      { result: 'created', desiredState: 'launched' },
    ]);
  });

  test('does not count as started while it is kept', async () => {
    const { modRevision: answers } = await api.cluster.assign(web.name, worker);
    amend(`state/${worker}/web.service`, { answers });
    const afterRevision = api.cluster.store.revision;
    const lines = [];
    const request = { units: [web.name], until: 'launched', timeoutMs: 200 } as const;
    for await (const line of client.wait({ ...request, afterRevision })) lines.push(line);
    expect(lines.at(-1)).toMatchObject({
      done: 0,
      pending: [{ why: expect.stringContaining('unmanaged') }],
    });
  });

  test('is released by destroy if it has no record, and else by the leader', async () => {
    const { units } = await client.destroyUnits([web.name, 'api.service', 'none.service']);
    expect(units.map(({ result }) => result)).toEqual(['destroyed', 'destroyed', 'absent']);
    expect([web.name, 'api.service'].map((unit) => kept.isReleased(unit, worker))).toEqual([
      false,
      true,
    ]);
  });

  test('is released only on the machine that keeps it', async () => {
    const copies = [worker, here].map((machine) => ({ unit: 'api.service', machine }));
    expect(await client.releaseKept(copies)).toEqual({ copies: copies.slice(0, 1) });
    expect([worker, here].map((id) => kept.isReleased('api.service', id))).toEqual([true, false]);
  });

  test('counts in a plan as a change by hand, and is restarted only for another file', async () => {
    const plan = async (version: number, reset = false) =>
      (await client.planProject('shop', { units: [{ ...web, file: fileOf(version) }], reset }))
        .changes;
    const byHand = 'unmanaged since the restore';
    expect(await plan(1)).toMatchObject([{ action: 'keep', byHand }]);
    expect(await plan(1, true)).toMatchObject([{ action: 'update', isRestarted: true, byHand }]);
    expect(await plan(2)).toMatchObject([{ action: 'update', isRestarted: false, byHand: null }]);
    expect(await plan(4)).toMatchObject([{ action: 'update', isRestarted: true, byHand }]);
  });
});
