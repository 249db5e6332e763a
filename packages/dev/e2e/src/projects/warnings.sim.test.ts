import type { ProjectApplyRequest } from '@muster/protocol/bodies';
import { ProjectCluster, service, template } from './project-cluster.ts';
import type { Units } from './project-cluster.ts';

let cluster: ProjectCluster;
beforeEach(async () => {
  cluster = new ProjectCluster(2);
  await cluster.start();
});
afterEach(() => cluster.stop());

const has = (text: string): unknown => expect.stringContaining(text);
const withData = (name: string, fleet = '', lines = ''): Units[number] =>
  service(name, 'v1', `Sticky=yes\n${fleet}\n[Service]\nStateDirectory=blog\n${lines}`);
const routed = (name: string, ...hosts: string[]): Units[number] =>
  service(name, 'v1', ['Ports=auto', ...hosts.map((host) => `Route=${host}`)].join('\n'));

async function warnings(
  request: ProjectApplyRequest,
  about: RegExp,
  project = 'shop',
): Promise<string[]> {
  const { changes } = await cluster.plan(request, project);
  return changes.flatMap((change) => change.warnings).filter((text) => about.test(text));
}

async function refusals(request: ProjectApplyRequest, project = 'shop') {
  return (await cluster.plan(request, project)).refusals;
}

describe('the instances of a route', () => {
  const split = /each instance has its own/;
  const route = 'Ports=auto\nRoute=shop.example.org';
  const web = (count: number, fleet: string, directory = 'uploads'): ProjectApplyRequest => ({
    units: template('web', count, 'v1', `${fleet}\n[Service]\nStateDirectory=${directory}`),
  });

  test('are refused for their state directory, and then get a warning', async () => {
    const message = expect.stringMatching(/\/var\/lib\/uploads.*one instance.*object storage/);
    const sticky = `${route}\nSticky=yes`;
    expect((await cluster.plan(web(2, sticky))).refusals).toEqual([message, message]);

    await cluster.apply({ ...web(2, sticky), force: true });
    expect(await warnings(web(3, sticky), split)).toEqual([message]);
  });

  test.each([
    ['there is only one', web(1, route)],
    ['the unit has no route', web(2, 'Sticky=yes')],
    ['each has its own host', web(2, 'Ports=auto\nRoute=%i.example.org')],
    ['each names its own directory', web(2, route, 'db-%i')],
    ['the data may be lost', web(2, `${route}\nSticky=no`)],
    ['they share a machine', web(2, `${route}\nMachineOf=db.service`)],
  ])('pass if %s', async (_, { units = [] }) => {
    const plan = await cluster.plan({ units: [service('db'), ...units] });
    expect(JSON.stringify(plan)).not.toMatch(split);
  });
});

describe('a data directory', () => {
  const shared = /uses .* too/;

  test('of another project is refused, unless it is shared on purpose or deployed', async () => {
    await cluster.apply({ units: [withData('web')] });
    const message = has('web.service of project shop uses /var/lib/blog too');
    const units = [withData('stage')];
    expect(await refusals({ units }, 'staging')).toEqual([message]);
    for (const line of ['ShareData=/var/lib/blog', 'MachineOf=web.service'])
      expect(await refusals({ units: [withData('stage', line)] }, 'staging')).toEqual([]);

    await cluster.apply({ units, force: true }, 'staging');
    const changed = { units: [withData('web', '', 'Nice=1')] };
    expect(await refusals(changed)).toEqual([]);
    expect(await warnings(changed, shared)).toEqual([has('of project staging')]);
  });

  test.each([
    ['are not tied', '', '', 'tie them together with MachineOf='],
    ['have two dynamic users', 'MachineOf=web.service', 'DynamicUser=yes', 'the same User='],
  ])('is refused if its units %s', async (_, fleet, lines, remedy) => {
    const units = [withData('web', '', lines), withData('migrate', fleet, lines)];
    expect(await refusals({ units })).toEqual([has(remedy), has(remedy)]);
  });

  test('may be shared by tied units of one user, by instances, and with a renamed unit', async () => {
    const user = 'DynamicUser=yes\nUser=blog';
    const tied = [withData('web', '', user), withData('migrate', 'MachineOf=web.service', user)];
    const instances = template('db', 2, 'v1', 'Sticky=yes\n[Service]\nStateDirectory=db');
    expect(await refusals({ units: [...tied, ...instances] })).toEqual([]);
    await cluster.apply({ units: [withData('web')] });
    expect(await refusals({ units: [withData('site')] })).toEqual([]);
  });
});

describe('the directives of a host', () => {
  const web = (lines: string, name = 'web'): Units[number] =>
    service(name, 'v1', `Ports=auto\n${lines}`);
  const lost = has('route-haproxy.a.test does not apply to b.test');

  beforeEach(async () => {
    await cluster.apply({ units: [web('Route=a.test')] });
    await cluster.setCredential('route-haproxy.a.test', 'http-request deny');
  });

  test.each([
    ['a renamed host', web('Route=b.test')],
    ['a host that the old one redirects to', web('Route=b.test\nRouteRedirectFrom=a.test')],
    ['a second host', web('Route=a.test\nRoute=b.test')],
    ['a renamed unit and host', web('Route=b.test', 'site')],
    ['a unit that is launched later', { ...web('Route=b.test'), desiredState: 'loaded' as const }],
  ])('are needed for %s', async (_, unit) => {
    expect(await refusals({ units: [unit] })).toEqual([lost]);
    await cluster.setCredential('route-haproxy.b.test', 'http-request deny');
    expect(await refusals({ units: [unit] })).toEqual([]);
  });

  test.each([
    ['a host that is public on purpose', [web('Route=b.test\nRouteAllow=0.0.0.0/0 ::/0')]],
    ['a host with a new rule', [web('Route=b.test\nRouteAuth=staff')]],
    ['a redirect', [web('Route=a.test\nRouteRedirectFrom=b.test')]],
    ['another unit', [web('Route=a.test'), web('Route=b.test', 'blog')]],
  ])('are not needed for %s', async (_, units) => {
    expect(await refusals({ units })).toEqual([]);
  });

  test('are not replaced by a rule that the unit had too', async () => {
    await cluster.apply({ units: [web('Route=a.test\nRouteAllow=10.0.0.0/8')] });
    expect(await refusals({ units: [web('Route=b.test\nRouteAllow=10.0.0.0/8')] })).toEqual([
      expect.stringMatching(/set the secret route-haproxy.b.test first$/),
    ]);
  });

  test('cause only a warning on the way back to a route that the unit had', async () => {
    await cluster.apply({ units: [web('Route=b.test')], force: true });
    await cluster.apply({ units: [web('Route=c.test\nRouteAllow=10.0.0.0/8')] });
    await cluster.apply({ units: [web('Route=a.test')] });
    for (const unit of [web('Route=b.test'), web('Route=b.test\nDrainSec=1')]) {
      expect(await refusals({ units: [unit] })).toEqual([]);
      expect(await warnings({ units: [unit] }, /does not apply/)).toEqual([lost]);
    }
    const units = [web('Route=b.test\nRoute=c.test')];
    expect(await refusals({ units })).toEqual([has('does not apply to c.test')]);
  });

  test('block no later change of a host that lacks them', async () => {
    const both = 'Route=a.test\nRoute=b.test';
    await cluster.apply({ units: [web(both)], force: true });
    expect(await refusals({ units: [web(`${both}\nDrainSec=1`)] })).toEqual([]);
  });
});

test('a misspelt option blocks no return to an earlier file', async () => {
  const units = [service('web', 'v1', 'Stiky=yes')];
  expect(await refusals({ units })).toEqual([has('Sticky')]);
  await cluster.apply({ units, force: true });
  await cluster.apply({ units: [service('web')] });
  expect(await refusals({ units })).toEqual([]);
});

describe('a plan names', () => {
  const lost = /any more|no proxy is left/;

  test('a host that loses its route, but none that goes to another unit', async () => {
    await cluster.apply({ units: [routed('web', 'a.test', 'b.test', 'c.test')] });
    const units = [routed('web', 'a.test'), routed('api', 'b.test')];
    expect(await warnings({ units }, lost)).toEqual(['no unit serves c.test any more']);
  });

  test('the hosts of other projects that lose their proxy', async () => {
    await cluster.begin({
      units: [service('proxy', 'v1', 'Global=true\nPorts=80 443\nProxy=haproxy')],
    });
    await cluster.apply({ units: [routed('notes', 'notes.test')] }, 'notes');
    expect(await warnings({ destroy: true }, lost)).toEqual([
      'no proxy is left to serve notes.test of project notes',
    ]);
  });
});

test('a new misspelt option is refused unless forced, and a known or foreign one is not', async () => {
  const units = [service('a', 'v1', 'OnPartiton=stop')];
  expect(await refusals({ units })).toEqual([has('the nearest known option is OnPartition')]);
  expect(await refusals({ units: [service('a', 'v1', 'Team=payments')] })).toEqual([]);
  await cluster.apply({ units: [...units, ...template('w', 1, 'v1', 'Stiky=yes')], force: true });
  expect(await refusals({ units: template('w', 2, 'v1', 'Stiky=yes') })).toEqual([]);
  expect(await refusals({ units: [service('a', 'v2', 'OnPartiton=stop')] })).toEqual([]);
});

test('a protective option in the wrong section is refused only when it is new', async () => {
  const misplaced = (version: string) => [service('a', version, '[Service]\nBackup=daily')];
  expect(await refusals({ units: misplaced('v1') })).toEqual([has('Backup in [Service]')]);
  await cluster.apply({ units: misplaced('v1'), force: true });
  expect(await refusals({ units: misplaced('v2') })).toEqual([]);
});

test('a layer that has named itself is taken away only by force or by an undo', async () => {
  const layer = '[X-Layer]\nName=archive';
  const units = template('db', 2, 'v1');
  await cluster.apply({ units });
  await cluster.apply({ units: template('db', 2, 'v1', layer) });

  expect(await refusals({ units })).toEqual([has('db@.service would lose the overlay "archive"')]);
  expect(await refusals({ units: template('db', 3, 'v2', layer) })).toEqual([]);
  expect(await refusals({ units, force: true })).toEqual([]);
  expect(await refusals({ undo: 1 })).toEqual([]);
});

test('an undo to a file without Sticky=yes keeps the unit with its data', async () => {
  await cluster.apply({ units: [service('db')] });
  await cluster.apply({ units: [service('db', 'v2', 'Sticky=yes')] });
  const pin = (await cluster.snapshot()).pins.get('db.service')?.machine;
  expect(pin).toBeDefined();
  expect(await cluster.apply({ undo: 1 })).toMatchObject({ state: 'done' });
  expect(await cluster.programs()).toEqual({ db: 'v1' });
  expect((await cluster.snapshot()).pins.get('db.service')?.machine).toBe(pin);
});
