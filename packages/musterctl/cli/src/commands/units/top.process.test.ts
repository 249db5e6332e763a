import { idOf, MadeUpCluster } from '../../../../../api/src/testing/made-up-cluster.ts';
import { useCliCluster } from '../../testing/cli-cluster.ts';
import { Following } from '../../testing/following.ts';

jest.setTimeout(60_000);

const cli = useCliCluster();
let made: MadeUpCluster;

beforeEach(async () => {
  made = await MadeUpCluster.open(2, 14);
});
afterEach(() => made.api.close());

const top = (...args: string[]) => cli().musterctl('--endpoint', made.endpoint, 'top', ...args);

test('a pipe gets one table, with the busiest unit first', async () => {
  const { status, out } = await top('api@');
  expect(out.trimEnd().split('\n')).toEqual([
    'UNIT           MACHINE      CPU  MEMORY  LIMIT  TASKS  READ/S  WRITE/S  OOM',
    expect.stringMatching(/^api@2.service +\w{8}... +41% +212M +512M +11 +0 +0 +0$/),
    expect.stringMatching(/^api@1.service +\w{8}... +0% +212M +- +11 +- +- +2$/),
  ]);
  expect(status).toBe(0);
});

test('--sort chooses the order, also among more names than the API takes', async () => {
  const { out } = await top(
    '--sort',
    'oom',
    '-o',
    'name',
    ...Array.from({ length: 30 }, () => 'api@*'),
  );
  expect(out).toBe('api@1.service\napi@2.service\n');
});

test('a machine that gives no figures is named', async () => {
  made.setMachine(1, { apiUrl: null });
  const { status, err } = await top('--machine', idOf(1));
  expect(err).toContain(`warning: ${idOf(1).slice(0, 8)}... has no API`);
  expect(status).toBe(1);
});

test('a misspelt name is an error', async () => {
  expect(await top('apu')).toMatchObject({
    status: 1,
    err: expect.stringContaining('no unit matches "apu.service"'),
  });
});

test('a terminal is refreshed until Ctrl-C, also while musterd is away', async () => {
  const running = new Following(cli(), ['top'], true);
  await running.until('WRITE/S');
  await cli().restartServer(() => running.until('These figures are old'));
  expect(await running.interrupt()).toBe(0);
});
