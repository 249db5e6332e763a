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

  test('of another project is named', async () => {
    await cluster.apply({ units: [withData('web')] });
    expect(await warnings({ units: [withData('stage')] }, shared, 'staging')).toEqual([
      has('web.service uses /var/lib/blog too, and belongs to project shop'),
    ]);
  });

  test.each([
    ['are not tied', '', '', 'tie them together with MachineOf='],
    ['have two dynamic users', 'MachineOf=web.service', 'DynamicUser=yes', 'the same User='],
  ])('is named if its units %s', async (_, fleet, lines, remedy) => {
    const units = [withData('web', '', lines), withData('migrate', fleet, lines)];
    expect(await warnings({ units }, shared)).toEqual([has(remedy), has(remedy)]);
  });

  test('may be shared by tied units of one user, by instances, and with a renamed unit', async () => {
    const user = 'DynamicUser=yes\nUser=blog';
    const tied = [withData('web', '', user), withData('migrate', 'MachineOf=web.service', user)];
    const instances = template('db', 2, 'v1', 'Sticky=yes\n[Service]\nStateDirectory=db');
    expect(await warnings({ units: [...tied, ...instances] }, shared)).toEqual([]);
    await cluster.apply({ units: [withData('web')] });
    expect(await warnings({ units: [withData('site')] }, shared)).toEqual([]);
  });
});

describe('a plan names', () => {
  const lost = /any more|does not apply|no proxy is left/;

  test('a host that loses its route, but none that goes to another unit', async () => {
    await cluster.apply({ units: [routed('web', 'a.test', 'b.test', 'c.test')] });
    const units = [routed('web', 'a.test'), routed('api', 'b.test')];
    expect(await warnings({ units }, lost)).toEqual(['no unit serves c.test any more']);
  });

  test('directives that a new host of the unit does not get', async () => {
    await cluster.apply({ units: [routed('web', 'a.test')] });
    await cluster.setCredential('route-haproxy.a.test', 'http-request deny');
    expect(await warnings({ units: [routed('web', 'a.test', 'b.test')] }, lost)).toEqual([
      has('route-haproxy.a.test does not apply to b.test'),
    ]);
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
  const refusals = async (request: ProjectApplyRequest) => (await cluster.plan(request)).refusals;
  const units = [service('a', 'v1', 'OnPartiton=stop')];
  expect(await refusals({ units })).toEqual([has('the nearest known option is OnPartition')]);
  expect(await refusals({ units: [service('a', 'v1', 'Team=payments')] })).toEqual([]);
  await cluster.apply({ units: [...units, ...template('w', 1, 'v1', 'Stiky=yes')], force: true });
  expect(await refusals({ units: template('w', 2, 'v1', 'Stiky=yes') })).toEqual([]);
  expect(await refusals({ units: [service('a', 'v2', 'OnPartiton=stop')] })).toEqual([]);
});

test('a layer that has named itself is taken away only by force or by an undo', async () => {
  const refusals = async (request: ProjectApplyRequest) => (await cluster.plan(request)).refusals;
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
