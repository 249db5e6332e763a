import { backendsByRoute } from '@muster/core/routes/backends';
import { ProjectCluster, service, template } from './project-cluster.ts';

let cluster: ProjectCluster;
beforeEach(async () => {
  cluster = new ProjectCluster(2);
  await cluster.start();
});
afterEach(() => cluster.stop());

const routed = (host: string, port = 8080): string => `Ports=${port}\nCheck=none\nRoute=${host}`;
const web = (host: string) => [service('web', 'v1', routed(host))];
const blog = (host: string) => [service('blog', 'v1', routed(host, 8081))];
const recordOf = async (host: string) => (await cluster.snapshot()).routes.get(host);

test('a change of only Route= restarts nothing, and frees the old host', async () => {
  await cluster.apply({ units: web('old.test') });
  const { jobs } = cluster;
  expect((await cluster.plan({ units: web('new.test') })).changes).toMatchObject([
    { isRestarted: false, options: [{ name: 'Route', before: ['old.test'], after: ['new.test'] }] },
  ]);
  await cluster.apply({ units: web('new.test') });
  expect(cluster.jobs).toBe(jobs);
  await cluster.apply({ units: blog('old.test') }, 'blog');
  expect(await recordOf('old.test')).toMatchObject({ project: 'blog', paths: [{ path: '/' }] });
});

test('of two projects that ask two servers for a host, one gets it', async () => {
  const first = cluster.begin({ units: web('a.test') });
  cluster.via = 2;
  const results = await Promise.allSettled([
    first,
    cluster.begin({ units: blog('a.test') }, 'blog'),
  ]);
  expect(results.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
  await cluster.clock.advance(500);
  expect([...(await cluster.snapshot()).projects.keys()]).toEqual([
    (await recordOf('a.test'))?.project,
  ]);
});

test('a host goes with an adopted unit, although its former project still lists that', async () => {
  await cluster.apply({ units: web('a.test') });
  await cluster.apply({ units: web('a.test'), adopt: true }, 'blog');
  await cluster.apply({ units: [...web('a.test'), ...blog('a.test/blog')] }, 'blog');
  expect(await recordOf('a.test')).toMatchObject({ project: 'blog', paths: [{}, {}] });
});

test("an instance that was added by hand claims its hosts for its template's project", async () => {
  const sites = (host: string) => ({ units: template('site', null, 'v1', routed(host)) });
  await cluster.apply(sites('%i.test'));
  await cluster.byHand({ name: 'site@a.service', desiredState: 'launched' });
  expect(await recordOf('a.test')).toMatchObject({ project: 'shop' });
  await cluster.apply({ units: blog('a.new.test') }, 'blog');
  await expect(cluster.begin(sites('%i.new.test'))).rejects.toThrow('belongs to project blog');
});

test('the proxy can be renamed if the old unit is pruned', async () => {
  const fleet = 'Global=true\nPorts=80 443\nProxy=haproxy\n[Service]\nUser=haproxy';
  const proxy = (name: string) => [
    { ...service(name, 'v1', fleet), desiredState: 'inactive' as const },
  ];
  await cluster.apply({ units: proxy('old') });
  await expect(cluster.begin({ units: proxy('new') })).rejects.toThrow('that is old.service');
  await cluster.apply({ units: proxy('new'), prune: true });
  expect([...(await cluster.snapshot()).units.keys()]).toEqual(['new.service']);
});

test.each(['8080', 'auto'])(
  'a route has an address at every moment while its only unit with Ports=%s is renamed',
  async (port) => {
    const fleet = `Ports=${port}\nCheck=none\nRoute=a.test\nMachineID=m1\nMaxUnavailable=1`;
    await cluster.apply({ units: [service('old', 'v1', fleet)] });
    const view = await cluster.machine(1).registry.units.cluster();
    const seen = new Set<string>();
    view.onChange(() => {
      const { addresses, routes } = view.snapshot();
      const all = [...addresses.values()].flatMap((stored) => [...stored.values()]);
      if (routes.get('a.test')?.paths.length !== 1) seen.add('404');
      else seen.add(backendsByRoute(all).has('a.test/') ? 'served or held' : '503');
    });
    await cluster.apply({ units: [service('new', 'v1', fleet)], prune: true });
    expect([...seen]).toEqual(['served or held']);
    expect([...view.snapshot().addresses.keys()]).toEqual(['new.service']);
  },
);

test('a routed instance is stored with the suffix -routes', async () => {
  await cluster.apply({ units: template('site', 1, 'v1', routed('%i.test')) });
  const stored = cluster.store.backup().keys.find(({ key }) => key.includes('/unit/site@1'));
  expect(stored?.value).toContain('"launched-routes"');
});
