// suite: nightly
import { RoutedCluster } from '../../../../../api/src/testing/routed-cluster.ts';
import { createKeyBuilder } from '../../../../../registry/src/records/keys.ts';
import { idOf, MadeUpCluster } from '../../../../../api/src/testing/made-up-cluster.ts';
import { ApiProxy } from '../../testing/api-proxy.ts';
import { useCliCluster } from '../../testing/cli-cluster.ts';
import type { Ended } from '../../testing/cli-cluster.ts';

jest.setTimeout(120_000);

const keys = createKeyBuilder('/muster');
const cli = useCliCluster();
let made: MadeUpCluster;

const run = (line: string): Promise<Ended> =>
  cli().run('musterctl', line.split(' '), { MUSTER_ENDPOINT: made.endpoint });
const lines = async (line: string): Promise<string[]> =>
  (await run(line)).out.trimEnd().split('\n');
const statusOf = async (line: string): Promise<number> => (await run(line)).status;

function addToProject(...names: string[]): void {
  const { store } = made.api.cluster;
  for (const name of names) {
    const unit = JSON.parse(store.value(keys.unit(name)) ?? '');
    store.put(
      keys.unit(name),
      JSON.stringify({ ...unit, project: { name: 'store', revision: 1 } }),
    );
  }
}

// The project "store" has db.service and shop@0 to shop@2. other.service belongs to no project.
beforeEach(async () => {
  made = await MadeUpCluster.open(3, 0);
  const routed = new RoutedCluster(made);
  routed.startShop();
  routed.setHost({ project: 'store' });
  routed.certify(89);
  routed.startProxies();
  made.addUnit('other.service', 1);
  await made.rollOut('store', 'db.service');
  made.report('db.service');
  const file = '[Service]\nExecStart=/bin/true\n';
  await made.api.request('PUT', '/v1/units/shop@.service', { body: { file } });
  addToProject('shop@.service', 'shop@0.service', 'shop@1.service', 'shop@2.service');
});
afterEach(() => made.api.close());

const instances = ['shop@0.service', 'shop@1.service', 'shop@2.service'];

test('status counts an instance that was destroyed by hand as missing', async () => {
  await made.api.request('DELETE', '/v1/units/db.service');
  const { out, status } = await run('status store --exit-code');
  expect(out).toMatch(/^db\.service +- +0\/1 healthy, 1 missing$/m);
  expect(out).toContain('The project store lacks db.service');
  expect(status).toBe(4);
});

test('on a terminal, status shows the project of a unit that has its name', async () => {
  await made.rollOut('mail', 'mail.service');
  const environment = { MUSTER_ENDPOINT: made.endpoint };
  const shown = await cli().onTerminal('musterctl', ['status', 'mail'], environment);
  expect(shown).toMatch(/Active: active.*Project mail, revision 1/s);
});

test.each(['status store', 'explain db'])(
  'on a terminal, %s shows no machine ids',
  async (line) => {
    const environment = { MUSTER_ENDPOINT: made.endpoint };
    const shown = await cli().onTerminal('musterctl', line.split(' '), environment);
    expect(shown).toContain('MACHINE');
    for (const machine of [0, 1, 2]) expect(shown).not.toContain(idOf(machine).slice(0, 8));
  },
);

test('on a terminal, destroy asks about a running sticky unit, and only about that', async () => {
  const { store } = made.api.cluster;
  for (const name of ['a.service', 'b.service']) {
    made.addUnit(name, 1, { fleet: 'Sticky=yes' });
    store.put(keys.home(name), JSON.stringify({ machine: idOf(1) }));
  }
  const destroy = (name: string, typed: string): Promise<string> => {
    const environment = { MUSTER_ENDPOINT: made.endpoint };
    return cli().onTerminal('musterctl', ['destroy', '--no-block', name], environment, typed);
  };
  expect(await destroy('a', 'n\n')).toContain('will stay on disk. Destroy a.service? [y/N]');
  expect(store.value(keys.unit('a.service'))).not.toBeNull();
  await destroy('a', 'y\n');
  expect(await destroy('other', '')).not.toContain('[y/N]');
  await run('destroy --no-block b');
  const records = ['a', 'b', 'other'].map((name) => store.value(keys.unit(`${name}.service`)));
  expect(records).toEqual([null, null, null]);
});

test('status shows a project with its URL, instances and finished jobs', async () => {
  const minutes = [{ requests: 45, errors: 9, totalMs: 900 }];
  made.traffic = ['store', 'other'].map((project) => ({ project, route: `${project}/`, minutes }));
  const ended = await run('status store');
  expect(ended).toMatchObject({ status: 0, err: '' });
  expect(ended.out.split('\n').map((line) => line.replace(/(?<=\S) {2,}/g, '|'))).toEqual([
    'Project store, revision 1',
    expect.stringMatching(/^ {2}Applied: by .* ago$/),
    expect.stringMatching(/^ {2}State: /),
    '  URL: https://shop.example.com/',
    '  Traffic: 1.5 requests/s, 20% 5xx, mean 20ms',
    '',
    'UNIT|MACHINE|STATE',
    'db.service|aaaaaaaa...|1/1 healthy',
    'shop@.service|3 machines|3/3 healthy',
    '',
  ]);
  expect(await statusOf('status store --exit-code')).toBe(0);
  expect(JSON.parse((await run('status store other -o json')).out)).toMatchObject([
    { name: 'other.service' },
    { project: 'store', urls: [{ url: 'https://shop.example.com/', problem: null }] },
  ]);
});

test('status of a project lists its own problems, and only counts the others', async () => {
  made.fail('other.service', 1);
  expect(await run('status store --exit-code')).toMatchObject({
    status: 0,
    out: expect.stringContaining('The cluster has 1 other problem'),
  });
  made.fail('db.service', 203);
  made.report('shop@1.service', { flapping: 6 });
  const { status, out } = await run('status store');
  expect(status).toBe(3);
  expect(out).toMatch(
    /State: stuck.*not healthy.*0\/1 healthy, 1 failed.*2\/3 healthy, 1 flapping/s,
  );
  expect(out).toMatch(/What is wrong:\n {4}db.service has failed.*203\/EXEC/s);
  expect(out).not.toContain('other.service');
});

test('a large project fits on a screen, with the failed unit first', async () => {
  const names = Array.from({ length: 40 }, (_, i) => `worker-${i}.service`);
  for (const name of names) made.addUnit(name, 0);
  addToProject(...names);
  made.fail('worker-9.service', 1);
  const shown = await lines('status store');
  expect(shown.length).toBeLessThanOrEqual(24);
  expect(shown[7]).toMatch(/^worker-9.service/);
  expect(shown).toContain('  and 32 more: musterctl list-units store');
});

test('--exit-code gives 4 for a problem in every format, and 3 without an answer', async () => {
  const commands = ['status', 'status db', 'status db -o json', 'status store -o json'];
  const statuses = (flag: string) => Promise.all(commands.map((line) => statusOf(line + flag)));
  expect(await statuses(' --exit-code')).toEqual([0, 0, 0, 0]);
  made.fail('db.service', 203);
  commands.splice(1, 1, 'rollout', 'rollout store');
  expect(await statuses('')).toEqual([0, 0, 0, 0, 0]);
  expect(await statuses(' --exit-code')).toEqual([4, 4, 4, 4, 4]);
  expect(await statusOf('status shop -o json --exit-code')).toBe(0);
  expect(await statusOf('status db --exit-code --endpoint unix:/none')).toBe(3);
  expect(await statusOf('status db --endpoint unix:/none')).toBe(4);
});

test('--exit-code accepts a unit that is not meant to run', async () => {
  await made.api.request('PUT', '/v1/units/idle.service', {
    body: { file: '[Service]\nExecStart=/bin/true\n', desiredState: 'inactive' },
  });
  expect(await statusOf('status idle')).toBe(3);
  expect(await statusOf('status db idle --exit-code')).toBe(0);
  expect(await statusOf('status db idle --exit-code -o json')).toBe(0);
  made.fail('shop@1.service', 1);
  expect(await statusOf('status shop --exit-code')).toBe(4);
  expect(await statusOf('status shop@0 --exit-code')).toBe(0);
});

test('during an outage of etcd, status shows a project as it was last known', async () => {
  made.api.cluster.loseMajority();
  expect(await run('status store')).toMatchObject({
    status: 3,
    out: expect.stringMatching(/3\/3 healthy.*no unit fails over, because etcd does not answer/s),
    err: expect.stringContaining('this is what was known at'),
  });
  expect(await run('status db')).toMatchObject({ status: 4, out: '' });
  made.api.cluster.store.outage(false);
});

test('during an outage of etcd, explain says how old its answer is', async () => {
  made.api.cluster.loseMajority();
  expect(await run('explain db')).toMatchObject({
    status: 3,
    out: expect.stringContaining('db.service is placed'),
    err: expect.stringContaining('this is what was known at'),
  });
});

test('events --since keeps health events, which have no time', async () => {
  const fault = { code: 'status', question: 'GET /up', answer: '500' } as const;
  made.report('other.service', { check: { status: 'failing', hasPassed: true, fault } });
  expect((await run('events other --type unit-unhealthy --since 1h')).out).toContain(
    'unit-unhealthy',
  );
});

test('a failed lookup of projects does not fail a command', async () => {
  const proxy = await ApiProxy.open(cli(), made.endpoint);
  const refuse = (refused: string): void => {
    proxy.before = (call, answer) => {
      const error = { code: 'unavailable', message: 'try again' };
      if (call === refused) answer.writeHead(503).end(JSON.stringify({ error }));
    };
  };
  try {
    refuse('GET /v1/projects/store');
    expect(await proxy.run('events store')).toMatchObject({
      status: 0,
      out: expect.stringContaining('db.service'),
    });
    refuse('GET /v1/projects');
    expect(await proxy.run('events other')).toMatchObject({ status: 0 });
    expect(proxy.calls).not.toContain('GET /v1/units');
    await proxy.run('stop --no-block other typo');
    expect(made.api.cluster.store.value(keys.unit('other.service'))).toContain('"loaded"');
  } finally {
    proxy.close();
  }
});

test('lists take projects and templates', async () => {
  expect(await lines('list-units -o name store')).toEqual(['db.service', ...instances]);
  expect(await lines('ps -o name store')).toEqual(['db.service', ...instances]);
  expect(await lines('list-units -o name shop other')).toEqual(['other.service', ...instances]);
  expect(await lines('list-units -o name shop@')).toEqual(instances);
  expect(await lines('list-units -g -o name store')).toEqual(['db.service', 'shop@.service']);
  expect(await lines('list-units -o name nothing')).toEqual(['']);
  expect((await run('status shop')).out).toMatch(/^shop@.service: 3 of 3 instances are active/);
});

test('events of a project include its deploys', async () => {
  const events = async (line: string): Promise<Set<string>> =>
    new Set(
      (await lines(`events -o json ${line}`))
        .filter((text) => text !== '')
        .map((text) => JSON.parse(text))
        .map(({ unit, type }) => unit ?? type),
    );
  const shop = ['shop@.service', ...instances];
  expect(await events('store')).toEqual(new Set(['rollout-begun', 'db.service', ...shop]));
  expect(await events('shop')).toEqual(new Set(shop));
  expect(await events('other --since 1ms')).toEqual(new Set());
  expect(await events('store --since 2h')).toEqual(await events('store'));
  expect(await statusOf('events --since soon')).toBe(2);
});

test('a unit wins over a project or template of the same name', async () => {
  made.addUnit('store.service', 0);
  made.addUnit('shop.service', 0);
  expect(await lines('list-units -o name store shop')).toEqual(['shop.service', 'store.service']);
  const both = await run('status store');
  expect(both).toMatchObject({ status: 0, out: expect.stringMatching(/^ +Active: active/) });
  expect(both.out).toMatch(/^Project store/m);
  expect((await run('status store.service')).out).not.toMatch(/^Project store/m);
  const json = await run('status store --json');
  expect(JSON.parse(json.out)).toEqual([expect.objectContaining({ name: 'store.service' })]);
  made.log('store.service', 'from the unit');
  expect((await run('logs store')).out).toContain('from the unit');
});

test('verbs that change units refuse these names, and say what to type', async () => {
  const failure = (text: string) => ({ status: 1, err: expect.stringContaining(text) });
  expect(await run('restart shop')).toMatchObject(failure("musterctl restart --rolling 'shop@*'"));
  expect(await run('stop store')).toMatchObject(failure('musterctl status store'));
  expect(await run('destroy store')).toMatchObject(failure('musterctl destroy --project store'));
  expect(await lines('list-units -o name store')).toHaveLength(4);
});

test('`rollout status` takes a project, and alone it still is one', async () => {
  expect((await run('rollout status -o json store')).out).toContain('"project": "store"');
  expect((await run('rollout status')).err).toContain('there is no project status');
});
