import type { UsageHistorySource, UsageSeries } from '@muster/core/model/usage-history';
import { ApiFixture, requestAt } from '../testing/fixture.ts';
import { firstId, statusAt, TrustedCluster } from '../testing/trusted-cluster.ts';

jest.setTimeout(30_000);

const there = 'b'.repeat(32);
const units = [
  {
    name: 'shop-web.service',
    file: '[Service]\nExecStart=/x\nMemoryMax=64M\nCPUQuota=10%\n',
    desiredState: 'launched',
  },
] as const;

const sourceOf = (cpus: UsageSeries, isComplete: boolean[]): UsageHistorySource => ({
  read: (_, project) => ({
    isComplete,
    cpus: project === 'shop' ? cpus : [9],
    memoryBytes: [],
    disks: [],
  }),
});

test('a project has the sum of all machines, also of those that it has left', async () => {
  const fixture = await ApiFixture.open({
    usageHistory: sourceOf([null, 1, 1], [true, true, true]),
  });
  const get = async (path: string) => {
    await (await fixture.cluster.units.cluster()).atLeast(fixture.cluster.store.revision, 20_000);
    return JSON.parse((await fixture.request('GET', `/v1/${path}/use-history`)).text);
  };
  try {
    const usageHistory = sourceOf([null, null, 2], [true, false, true]);
    fixture.cluster.addMachine(there, '127.0.0.1', {
      apiUrl: await fixture.serveTcp({ usageHistory }),
    });
    expect(await get('projects/shop')).toMatchObject({ error: { code: 'not-found' } });
    await fixture.request('POST', '/v1/projects/shop/revisions', { body: { units } });
    const { cpus, isComplete } = await get('projects/shop');
    expect(cpus.slice(0, 3)).toEqual([null, 1, 3]);
    expect(isComplete.slice(0, 3)).toEqual([true, false, true]);
    expect((await get(`machines/${there}`)).cpus[0]).toBe(9);

    fixture.cluster.addMachine(there, '127.0.0.1', { apiUrl: null });
    const partial = await get('projects/shop');
    expect(partial.missing).toMatchObject([{ machine: there }]);
    expect(partial.isComplete).not.toContain(true);
  } finally {
    await fixture.close();
  }
});

test('a deployer gets only the history and backups of its own project', async () => {
  const cluster = await TrustedCluster.open();
  try {
    await cluster.confine('shop');
    const { revision } = await cluster.root.applyProject('shop', { units });
    await (await cluster.placed.units.cluster()).atLeast(revision, 20_000);
    const tls = await cluster.enrol('deployer', 'ci');
    const statuses = ['projects/shop', 'projects/wiki', `machines/${firstId}`, 'local'].map(
      (path) => statusAt(`${cluster.first.url}/v1/${path}/use-history`, tls),
    );
    expect(await Promise.all(statuses)).toEqual([200, 403, 403, 403]);

    const backups = [{ unit: 'wiki.service', bytes: 1, verifiedAt: null }];
    const readDetails = async () => ({ system: null, upgradedAt: null, backups });
    const { socket } = await cluster.serve(firstId, 'server', cluster.first.tls, { readDetails });
    const backupsWith = async (headers: Record<string, string>) => {
      const { text } = await requestAt(socket, 'GET', `/v1/machines/${firstId}/details`, {
        headers,
      });
      return JSON.parse(text).details.backups;
    };
    expect(await backupsWith({})).toEqual(backups);
    expect(await backupsWith({ 'Muster-Deployer': 'shop' })).toEqual([]);
  } finally {
    await cluster.close();
  }
});
