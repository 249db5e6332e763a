// suite: nightly
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { RequestListener } from 'node:http';
import type { UnitInspector } from '@muster/core/interfaces/inspector';
import { InvalidInputError } from '@muster/core/runtime/errors';
import { createKeyBuilder } from '../../../../../registry/src/records/keys.ts';
import { clock, m1, m2, simple, useCliCluster } from '../../testing/cli-cluster.ts';
import { Following } from '../../testing/following.ts';

jest.setTimeout(120_000);

const cli = useCliCluster();
const journal = (...args: string[]) =>
  cli().run('musterctl', ['journal', ...args], {
    MUSTER_ENDPOINT: cli().socket,
    TZ: 'Asia/Kolkata',
  });
let entries: { machine: string; unit: string; message: unknown; ms: number }[];
let closers: (() => unknown)[];

function log(machine: string, unit: string, message: unknown, ms = Date.now() + 600_000): void {
  entries.push({ machine, unit: `${unit}.service`, message, ms });
}

const inspectorOf = (machine: string): UnitInspector => ({
  status: async () => '',
  use: async () => [],
  async *journal(unit, { forMerge, follow, since, grep, priority }, signal) {
    if (grep === '(') throw new InvalidInputError('journalctl: Bad pattern');
    const units = [unit, ...(forMerge?.moreUnits ?? [])];
    const fromMs = Number(since?.slice(1) ?? 0) * 1000;
    for (let next = Number(forMerge?.cursor ?? 0); !signal.aborted;) {
      const entry = entries[next];
      if (entry === undefined) {
        if (!follow) return;
        await clock.sleep(10, signal);
        continue;
      }
      const place = { __CURSOR: `${next++}`, __REALTIME_TIMESTAMP: `${entry.ms * 1000}` };
      if (entry.machine !== machine || !units.includes(entry.unit) || entry.ms < fromMs) continue;
      if (priority !== undefined && entry.message !== priority) continue;
      yield Buffer.from(
        `${JSON.stringify({ ...place, MESSAGE: entry.message, _COMM: 'sh', _PID: '7' })}\n`,
      );
    }
  },
});

async function restartFirst(meanwhile = (): void => {}): Promise<void> {
  await cli().server.close();
  meanwhile();
  cli().server = cli().createServer(m1, inspectorOf(m1));
  await cli().server.listen([cli().socket]);
}

async function replaceSecond(answer: RequestListener): Promise<void> {
  const server = createServer(answer).listen(0, '127.0.0.1');
  closers.push(() => server.close().closeAllConnections());
  await once(server, 'listening');
  const address = server.address();
  const port = typeof address === 'object' ? address?.port : 0;
  cli().cluster.addMachine(m2, '10.0.0.2', { apiUrl: `http://127.0.0.1:${port}` });
}

const startEverywhere = (name: string) =>
  cli().musterctl('start', cli().unitFile(`${name}.service`, `${simple}[X-Fleet]\nGlobal=true\n`));

beforeEach(async () => {
  entries = [];
  const second = cli().createServer(m2, inspectorOf(m2));
  closers = [() => second.close()];
  const [bound = ''] = await second.listen(['tcp:127.0.0.1:0'], { insecure: true });
  cli().cluster.addMachine(m2, '10.0.0.2', { apiUrl: bound.replace('tcp:', 'http://') });
  await restartFirst();
  await startEverywhere('web');
});
afterEach(async () => {
  for (const close of closers) await close();
});

test('merges by time, counts the merged lines, and escapes control characters', async () => {
  log(m1, 'web', 'one', 1000);
  log(m1, 'web', 'three', 3000);
  log(m2, 'web', 'two\nlines', 2000);
  log(m2, 'web', [...Buffer.from('\x1b[2J\u009bé')], 4000);
  const out = `Jan 01 05:30:02 host-56 sh[7]: two
                               lines
Jan 01 05:30:03 host-12 sh[7]: three
Jan 01 05:30:04 host-56 sh[7]: \\x1b[2J\\x9bé
`;
  expect(await journal('-n3', 'web')).toEqual({ status: 0, out, err: '' });
  expect((await journal('-n1', '-oshort-iso', '--machine', m1, 'w*')).out).toBe(
    '1970-01-01T05:30:03+05:30 host-12 sh[7]: three\n',
  );
  expect(JSON.parse((await journal('-n1', '-ojson', 'w*')).out)).toMatchObject({
    MUSTER_MACHINE: m2,
    _PID: '7',
  });
});

test('keeps the order of more lines than it holds in memory, and names an entry that is too large', async () => {
  const lines = Array.from({ length: 600 }, (_, i) => `${i}`.padEnd(4000, '.'));
  log(m2, 'web', 'x'.repeat(2 ** 20), 0);
  for (const [i, line] of lines.entries()) log(i < 300 ? m2 : m1, 'web', line, i);
  const { out, err } = await journal('-nall', '-ocat', 'w*');
  expect(out.trim().split('\n')).toEqual(lines);
  expect(err).toContain('an entry of more than 1 MB is left out');
});

test('refuses bad input', async () => {
  for (const [args, sentence] of [
    [['web', 'x*'], 'the cluster has no unit "x*"'],
    [['--project', 'shop'], 'project "shop" has no units'],
    [['-overbose', 'w*'], 'a merged journal has no format verbose'],
    [['-f', '-g(', 'w*'], 'journalctl: Bad pattern'],
  ] as const) {
    expect((await journal(...args)).err).toContain(`error: ${sentence}`);
  }
});

test.each<[string, RequestListener]>([
  [' and does not answer', () => {}],
  [', but it refuses this server', (_, res) => void res.writeHead(403).end()],
  [', but it answers with status 404', (_, res) => void res.writeHead(404).end()],
  [', but its answer is no journal', (_, res) => void res.end('{"type":"entry"}\n')],
])('fails after the other lines if a machine has the unit%s', async (why, answer) => {
  log(m1, 'web', 'one');
  await replaceSecond(answer);
  const err = `warning: host-56 has web.service${why}\nerror: the journal is incomplete\n`;
  expect(await journal('-ocat', 'w*')).toEqual({ status: 1, out: 'one\n', err });
});

test('-p filters on each machine', async () => {
  for (const machine of [m1, m2]) for (const level of ['err', 'info']) log(machine, 'web', level);
  const args = ['-ocat', '-p', 'err', '-u', 'web'];
  expect(await journal(...args)).toEqual({ status: 0, out: 'err\nerr\n', err: '' });
  expect(await journal('-p', 'error', 'web')).toMatchObject({ status: 2 });
});

test('adds the earlier machines if older lines are asked for, and the unit has moved', async () => {
  await cli().musterctl('start', cli().unitFile('db.service', simple));
  expect((await journal('-nall', 'db')).err).toBe('');
  await cli().cluster.withdraw('db.service', m1);
  await cli().cluster.assign('db.service', m2);
  const { store } = cli().cluster;
  const key = createKeyBuilder('/muster').placement('db.service');
  const left = [{ machine: m1, at: Date.now() }];
  store.put(key, JSON.stringify({ ...JSON.parse(store.value(key) ?? ''), left }));
  log(m1, 'db', 'before', 1000);
  log(m2, 'db', 'after', 2000);
  expect(await journal('--since=@0', '-ocat', 'db')).toMatchObject({ out: 'before\nafter\n' });
  expect((await journal('db')).out).not.toContain('before');
});

test('follows a unit that has logged before it was known, and through a restart', async () => {
  log(m2, 'worker', 'earlier life', 1000);
  log(m2, 'web', 'past', 500);
  const following = new Following(cli(), ['journal', '-f', '-ocat', 'w*']);
  closers.push(() => following.interrupt());
  await following.until('past');
  log(m2, 'worker', 'overtaken');
  log(m2, 'web', 'ahead');
  await following.until('ahead');
  await startEverywhere('worker');
  await following.until('overtaken');
  await restartFirst(() => log(m2, 'worker', 'in the gap'));
  await following.until('in the gap');
  expect(following.out).toBe('past\nahead\novertaken\nin the gap\n');
});

test('the name of a template merges its instances', async () => {
  cli().unitFile('api@.service', simple);
  await cli().musterctl('start', 'api@1', 'api@2');
  for (const machine of [m1, m2]) {
    for (const unit of ['api@1', 'api@2', 'web']) log(machine, unit, `from ${unit}`);
  }
  for (const name of ['api', 'api@']) {
    const { out } = await journal('-o', 'cat', name);
    expect(out.trimEnd().split('\n').sort()).toEqual(['from api@1', 'from api@2']);
  }
});
