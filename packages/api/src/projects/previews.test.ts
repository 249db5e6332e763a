import { createApiClient } from '@muster/client/client';
import type { ApiClient } from '@muster/client/client';
import { joinCluster } from '@muster/client/join-cluster';
import type { ProjectApplyRequest } from '@muster/protocol/bodies';
import { createKey } from '@muster/trust/keys';
import { TrustedCluster } from '../testing/trusted-cluster.ts';

jest.setTimeout(120_000);

const pool = 'previews-shop';
const workerId = 'b'.repeat(32);
const forbidden = { code: 'forbidden' };
const value = Buffer.from('swordfish');
let cluster: TrustedCluster;
let ci: ApiClient;

function web(project: string, more = ''): ProjectApplyRequest {
  const file = `[Service]\nExecStart=/bin/true\nMemoryMax=100M\nCPUQuota=10%\n${more}\n`;
  return { units: [{ name: `${project}-web.service`, file, desiredState: 'launched' }] };
}

const apply = (project: string, more = '', client = ci) =>
  client.applyProject(project, web(project, more));
const setSecret = (name: string, client = ci) =>
  client.setCredential(name, value, { restart: false });

async function snapshot() {
  const view = await cluster.placed.units.cluster();
  await view.refresh(5000);
  return view.snapshot();
}

/** Applies production, and stores its unit as the leader would. */
async function deployProduction(more: string): Promise<void> {
  await apply('shop', more, cluster.root);
  const { projectRevisions, files } = await snapshot();
  for (const [name, { hash, desiredState }] of projectRevisions.get('shop')?.get(1)?.units ?? []) {
    const owner = { project: { name: 'shop', revision: 1 }, origin: { by: 'leader' } };
    const set = { hash, file: files.get(hash) ?? '', desiredState, restarts: 0, ...owner };
    await cluster.placed.units.write([{ name, expect: 0, set }]);
  }
  await snapshot();
}

beforeEach(async () => {
  cluster = await TrustedCluster.open();
  await apply('pr1-shop', '', cluster.root);
  await cluster.root.setLimits(pool, {
    previews: true,
    force: true,
    memoryBytes: 500 * 1024 ** 2,
    milliCpus: 1000,
    units: 10,
    ports: [{ first: 9100, last: 9119 }],
    hosts: ['shop.test'],
  });
  const { token } = await cluster.root.createToken({ role: 'deployer', name: 'ci', project: pool });
  const key = createKey();
  const { ca, cert } = await joinCluster({ addresses: [cluster.first.url], token, key });
  ci = cluster.client({ ca, cert, key });
});
afterEach(() => cluster.close());

describe('previews', () => {
  test('each gets its own host and ports, until there are none left', async () => {
    const route = (host: string) => `[X-Fleet]\nPorts=auto\nRoute=${host}`;
    await Promise.all(
      ['pr7', 'pr9'].map((name) => apply(`${name}-shop`, route(`${name}.shop.test`))),
    );
    const { limits } = await snapshot();
    const firstPorts = ['pr7-shop', 'pr9-shop'].map((name) => limits.get(name)?.ports[0]?.first);
    expect(new Set(firstPorts)).toEqual(new Set([9100, 9110]));
    await expect(apply('pr7-shop', route('shop.test'))).rejects.toThrow('one of pr7.shop.test');
    await expect(apply('pr8-shop')).rejects.toThrow('are taken by');
  });

  test('a plan stores nothing, and is the one that an admin then applies in the sandbox', async () => {
    const { revision } = await snapshot();
    const { id } = await ci.planProject('pr7-shop', web('pr7-shop'));
    expect((await snapshot()).revision).toBe(revision);
    await cluster.root.applyProject('pr7-shop', { ...web('pr7-shop'), plan: id });
    await expect(apply('pr8-shop', 'User=root', cluster.root)).rejects.toThrow('User=');
  });

  test('they share the quota, also if they are applied at the same time', async () => {
    const names = ['pr7-shop', 'pr8-shop'];
    for (const name of names) await setSecret(`${name}-key`);
    const results = await Promise.allSettled(names.map((name) => apply(name, 'MemoryMax=300M')));
    const reasons = results.flatMap((each) =>
      each.status === 'rejected' ? String(each.reason) : [],
    );
    expect(reasons).toEqual([expect.stringContaining(`${pool} would have 600M of memory`)]);
    await cluster.root.setLimits(pool, { memoryBytes: 1024 ** 3 });
    for (const name of names) await apply(name, 'MemoryMax=300M');
    await snapshot();
    const row = (await ci.limits()).limits.find(({ project }) => project === pool);
    expect(row).toMatchObject({ used: { units: 2 }, hosts: [], previewHosts: ['shop.test'] });
  });

  test("they get the pool's variables as defaults, and none of production", async () => {
    const set = (project: string, values: Record<string, string | null>, client = cluster.root) =>
      client.changeVariables(project, {
        variables: Object.entries(values).map(([name, each]) => ({ name, value: each })),
      });
    const stored = async () => {
      const secret = await cluster.placed.units.credentials.read('pr7-shop-env');
      return secret?.value
        .toString()
        .match(/^[A-D]=.*/gm)
        ?.toSorted();
    };
    await set('shop', { D: 'production' });
    await expect(set(pool, { A: '1' }, ci)).rejects.toMatchObject(forbidden);
    await expect(setSecret(`${pool}-env`)).rejects.toMatchObject(forbidden);
    const { warnings } = await set(pool, { A: 'a b', B: '1', C: '1' });
    expect(warnings).toEqual([expect.stringContaining('every pull request can read')]);

    // A build needs the same answer before and after the variables are copied.
    const forBuild = () => ci.variables('pr7-shop', { fingerprint: 'A' });
    const { fingerprint } = await forBuild();
    await apply('pr7-shop', 'EnvironmentFile=/run/credstore/pr7-shop-env');
    expect(await stored()).toEqual(['A="a b"', 'B=1', 'C=1']);
    expect(await forBuild()).toMatchObject({ fingerprint });

    await set('pr7-shop', { B: 'own' }, ci);
    await set(pool, { A: '2', B: '2', C: null });
    expect(await stored()).toEqual(['A="a b"', 'B=own', 'C=1']);
    await apply('pr7-shop');
    expect(await stored()).toEqual(['A=2', 'B=own']);
    const { revision } = await snapshot();
    await apply('pr7-shop');
    expect((await snapshot()).revision).toBe(revision);

    await set('pr7-shop', { B: null }, ci);
    await set('pr7-shop', {}, ci);
    expect(await stored()).toEqual(['A=2', 'B=2']);
  });

  test('they have no backups', async () => {
    const data = 'StateDirectory=pr7-shop-db\n[X-Fleet]\nSticky=yes\nBackup=hourly';
    const { changes } = await ci.planProject('pr7-shop', web('pr7-shop', data));
    expect(changes.map(({ unit }) => unit)).toEqual(['pr7-shop-web.service']);
  });

  test.each(['shop', 'staging-shop', 'prod-shop', 'pr7-shopping', 'pr1-shop', pool])(
    'their deployer has no rights in %s, which nobody can remove as a preview',
    async (project) => {
      const unit = `${project}-web.service`;
      await expect(apply(project)).rejects.toMatchObject(forbidden);
      await expect(setSecret(`${project}-key`)).rejects.toMatchObject(forbidden);
      await expect(ci.variables(project)).rejects.toMatchObject(forbidden);
      await expect(ci.unit(unit)).rejects.toMatchObject(forbidden);
      await expect(ci.runPlace(unit)).rejects.toMatchObject(forbidden);
      await expect(ci.destroyUnits(['pr7-shop-web.service', unit])).rejects.toMatchObject(
        forbidden,
      );
      await expect(apply('pr7-shop', `LoadCredential=${project}-key`)).rejects.toThrow(
        'LoadCredential=',
      );
      await expect(ci.removePreview(project)).rejects.toMatchObject(forbidden);
      await expect(cluster.root.removePreview(project)).rejects.toThrow('is not a preview');
      await expect(
        cluster.root.removeLocalPreviewData(project, AbortSignal.timeout(60_000)),
      ).rejects.toThrow('is not a preview');
    },
  );

  test('one whose names overlap with another project is neither created nor removed', async () => {
    await expect(apply('pr7-shop-admin', '', cluster.root)).rejects.toThrow('preview pr7-shop');
    await cluster.root.applyProject('pr7-shop-admin', { ...web('pr7-shop-admin'), force: true });
    await apply('pr7-shop-admin', 'Nice=1', cluster.root);
    await expect(setSecret('pr7-shop-admin-key')).rejects.toThrow('those of pr7-shop-admin');
    await expect(ci.removePreview('pr7-shop')).rejects.toThrow('those of pr7-shop-admin');
  });

  test("their deployer cannot remove the secret of a project with a preview's prefix", async () => {
    await cluster.root.applyProject('pr7-shop-admin', { ...web('pr7-shop-admin'), force: true });
    await setSecret('pr7-shop-admin-key', cluster.root);
    await snapshot();
    await expect(ci.removeCredential('pr7-shop-admin-key')).rejects.toThrow('names overlap');
  });

  test('the admin who enables them is told which secrets their deployer gets', async () => {
    for (const name of ['pr3-blog-key', 'pr3-blogs-key', 'blog-key'])
      await setSecret(name, cluster.root);
    const { warnings } = await cluster.root.setLimits('previews-blog', {
      previews: true,
      memoryBytes: 1024 ** 3,
      milliCpus: 1000,
      units: 10,
      ports: [{ first: 9200, last: 9219 }],
    });
    expect(warnings).toContainEqual(expect.stringMatching(/these secrets: pr3-blog-key$/));
  });

  test('they are not enabled beside a project whose data they would take over', async () => {
    await apply('pr3-wiki-admin', '', cluster.root);
    await snapshot();
    const ports = [{ first: 9300, last: 9319 }];
    const request = {
      previews: true as const,
      memoryBytes: 1024 ** 3,
      milliCpus: 1000,
      units: 10,
      ports,
    };
    await expect(cluster.root.setLimits('previews-wiki', request)).rejects.toThrow(
      'pr3-wiki-admin',
    );
    await cluster.root.setLimits('previews-wiki', { ...request, force: true });
  });

  test('the limits of a preview cannot be set, lose their ports, or be removed while it exists', async () => {
    const { root } = cluster;
    await setSecret('pr7-shop-key');
    await expect(root.setLimits('pr7-shop', { units: 99 })).rejects.toThrow(`limits of ${pool}`);
    await expect(root.setLimits(pool, { ports: [{ first: 9100, last: 9109 }] })).rejects.toThrow(
      'pr7-shop has 9110-9119',
    );
    for (const name of [pool, 'pr7-shop'])
      await expect(root.removeLimits(name)).rejects.toThrow('preview remove pr7-shop');
  });

  test('a removal fails while a machine is down, and can be repeated', async () => {
    const tls = await cluster.enrol('worker', workerId);
    for (const name of ['pr7-shop-key', 'pr70-shop-key']) await setSecret(name);
    await expect(ci.removePreview('pr7-shop')).rejects.toThrow('data may be left on host-bb');
    await expect(apply('pr7-shop')).rejects.toThrow('is being removed');

    const removed: string[] = [];
    const removeProjectData = async (project: string) => void removed.push(project);
    await cluster.serve(workerId, 'worker', tls, { removeProjectData });
    expect(await ci.removePreview('pr7-shop')).toMatchObject({ existed: true });
    expect(removed).toEqual(['pr7-shop']);
    expect(await ci.removePreview('pr7-shop')).toMatchObject({ existed: false });
    const { credentials, limits } = await snapshot();
    expect([...credentials.keys()]).toEqual(['pr70-shop-key']);
    expect([...limits.keys()].sort()).toEqual(['pr70-shop', pool]);
  });
});

describe.each(['a reader', "the previews' deployer"])('the plan of %s', (who) => {
  const plan = (request: ProjectApplyRequest) => {
    const reader = createApiClient({ endpoint: `unix:${cluster.first.readSocket}` });
    return (who === 'a reader' ? reader : ci).redactedPlan('shop', request);
  };

  test('has no stored value in its options or sentences, and writes nothing', async () => {
    await deployProduction(
      'Environment=KEY=swordfish\n[X-Fleet]\nPorts=auto\nRoute=shop.test/swordfish',
    );
    const request = web('shop', 'Environment=KEY=new\n[X-Fleet]\nStiky=yes');
    const whole = await cluster.root.planProject('shop', request);
    expect(whole.changes[0]?.warnings.join()).toContain('swordfish');
    const { revision } = await snapshot();
    const redacted = await plan(request);
    expect(JSON.stringify(redacted)).not.toContain('swordfish');
    expect(redacted).toMatchObject({ id: whole.id, refusals: [expect.stringContaining('Stiky')] });
    expect(redacted.changes[0]?.options.map(({ name }) => name)).toContain('Environment');
    expect((await snapshot()).revision).toBe(revision);
    const sync = { hash: 'a'.repeat(64), before: null };
    expect(await plan({ ...request, sync })).not.toHaveProperty('appliedTrees');
    await expect(plan({ undo: 1 })).rejects.toThrow('must have units');
  });
});
