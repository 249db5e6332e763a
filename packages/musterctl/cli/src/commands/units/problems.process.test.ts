import { idOf, MadeUpCluster } from '../../../../../api/src/testing/made-up-cluster.ts';
import { useCliCluster } from '../../testing/cli-cluster.ts';
import type { Ended } from '../../testing/cli-cluster.ts';

const cli = useCliCluster();
let made: MadeUpCluster;

beforeEach(async () => {
  made = await MadeUpCluster.open(3, 0);
  made.addUnit('web.service', 0);
});
afterEach(() => made.api.close());

const status = (args: string[] = []): Promise<Ended> =>
  cli().run('musterctl', ['status', ...args], { MUSTER_ENDPOINT: made.endpoint });

const problemLines = ({ out }: Ended): string[] =>
  out.split('  What is wrong:\n')[1]?.trimEnd().split('\n') ?? [];

test('status names a crash loop and a sticky unit without its machine, with what to do', async () => {
  made.addUnit('db.service', 1, { fleet: 'Sticky=yes' });
  expect((await status()).out).not.toContain('wrong');
  made.report('web.service', { flapping: 6 });
  await made.cutPower(1);
  const ended = await status();
  expect(ended).toMatchObject({ status: 0, err: '' });
  expect(problemLines(ended)).toEqual([
    '    db.service is down, because the machine dub-01 is unreachable',
    '      It has the data of db.service.',
    '      Start dub-01, or repair its network. That loses nothing.',
    expect.stringContaining('the network may drop large packets'),
    expect.stringMatching(
      /^ +There is no backup of db.service.* musterctl move --without-data UNIT MACHINE$/,
    ),
    expect.stringMatching(/starts db.service empty: musterctl machine forget dub-01$/),
    '    web.service keeps crashing on ams-01',
    expect.stringMatching(/It is down after each crash.* 6 times in 10 minutes/),
    '      Read its log: musterctl journal --machine ams-01 web.service',
    expect.stringContaining('Correct the cause'),
  ]);
  expect(ended.out).toContain('  2 of 3 machines are up. Down: dub-01\n');
  expect(ended.out).toMatch(/^Cluster .*\n {2}Problem: db.service is down, /);
  const { causes } = JSON.parse((await made.api.request('GET', '/v1/causes')).text);
  expect(JSON.parse((await status(['-o', 'json'])).out)).toMatchObject({ causes, totalCauses: 2 });
});

test('status, logs and run say why a unit is down, and status shows its machine', async () => {
  made.addUnit('db.service', 1, { fleet: 'Sticky=yes' });
  await made.cutPower(1);
  const run = (...args: string[]): Promise<Ended> =>
    cli().run('musterctl', args, { MUSTER_ENDPOINT: made.endpoint });
  const err = expect.stringContaining('db.service is down: its data are on dub-01, which is down');
  expect(await run('status', 'db')).toMatchObject({ status: 4, err });
  expect(await run('logs', 'db')).toMatchObject({ status: 1, err });
  expect(await run('run', 'db', 'true')).toMatchObject({ status: 125, err });
  expect(await run('status', 'dub-01')).toMatchObject({
    status: 3,
    out: expect.stringMatching(/State: down\n {2}Units: db.service\n.*\n +db.service is down/),
  });
  expect(await run('status', 'ams-01')).toMatchObject({
    status: 0,
    out: expect.stringMatching(/^Machine ams-01 .*\n {2}State: up\n[^]*Units: web.service\n$/),
  });
});

test('status says how to go on after a job with Once=yes has failed', async () => {
  const mark = { run: 1, stage: 'failed' } as const;
  made.report('web.service', { activeState: 'failed', subState: 'failed', problem: 'once', mark });
  const ended = await status();
  expect(ended.out).not.toContain('could not be dealt with');
  expect(problemLines(ended).join('\n')).toMatch(
    /does not run again by itself[^]*Read its log: .*\n.*musterctl restart web.service$/,
  );
});

test('a stuck rollout is one problem with its failed unit, and a drain is none', async () => {
  await made.api.request('PUT', `/v1/machines/${idOf(0)}/drain`, { body: {} });
  made.leave('web.service');
  await made.rollOut('shop', 'shop.service');
  made.fail('shop.service', 203);
  const ended = await status();
  expect(ended.out).toContain('  Rollout of shop, revision 1: stuck: shop.service: ');
  expect(problemLines(ended)).toEqual([
    '    shop.service has failed on ams-01, so the service is down',
    '      203/EXEC: its program cannot be run',
    '      The rollout of shop is stuck at revision 1.',
    '      Read its log: musterctl journal --machine ams-01 shop.service',
    expect.stringMatching(/Check that \/\S+ is installed .* musterctl start shop.service$/),
    '      Apply a correction.',
  ]);
});

test('while etcd is silent, status shows the problems that were known last and ends with 3', async () => {
  made.report('web.service', { activeState: 'inactive', subState: 'dead' });
  made.api.cluster.loseMajority();
  const ended = await status();
  expect(ended).toMatchObject({ status: 3, out: expect.stringContaining('etcd does not answer') });
  expect(problemLines(ended)).toContain(
    '    web.service has ended on ams-01, so the service is down',
  );
});

test('the status of a service says that it has ended', async () => {
  cli().unitFile('once.service', '[Service]\nExecStart=/bin/true\n');
  cli().actives.set('once.service', 'inactive (dead)');
  await cli().musterctl('start', 'once.service');
  expect(await cli().musterctl('status', 'once')).toMatchObject({
    status: 3,
    out: expect.stringContaining('Muster: it has ended without an error, but it should stay up\n'),
  });
});
