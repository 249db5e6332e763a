import { until } from '../../../../../registry/src/testing/fixture.ts';
import { clock, m1, m2, simple, useCliCluster } from '../../testing/cli-cluster.ts';
import type { Ended } from '../../testing/cli-cluster.ts';
import { Following } from '../../testing/following.ts';

const cli = useCliCluster();
const musterctl = (...args: string[]): Promise<Ended> => cli().musterctl(...args);
const ok = (out: string, err = ''): Ended => ({ status: 0, out, err });
const global = `${simple}[X-Fleet]\nGlobal=true\n`;

beforeEach(() => musterctl('start', cli().unitFile('web.service', simple)));

/** Starts the API server of the second machine. */
async function openSecond(): Promise<() => Promise<void>> {
  const { cluster } = cli();
  const second = cli().createServer(m2, {
    status: async (unit) => `● ${unit} on m2\n   Active: active (running)\n`,
    use: async () => [],
    journal: async function* (unit, query, signal) {
      yield Buffer.from(`${unit} on m2 ${query.lines} ${query.since}\n`);
      if (query.follow) await clock.sleep(60_000, signal);
    },
  });
  const [bound = ''] = await second.listen(['tcp:127.0.0.1:0'], { insecure: true });
  cluster.addMachine(m2, '10.0.0.2', { apiUrl: bound.replace('tcp:', 'http://') });
  return () => second.close();
}

describe('status', () => {
  const shown = (unit: string): string => `● ${unit}\n   Active: active (running)\n`;

  test('shows an active unit', async () => {
    expect(await musterctl('status', 'web')).toEqual(ok(shown('web.service')));
  });

  test.each([
    ['inactive (dead)', 3],
    ['failed (Result: exit-code)', 3],
    ['activating (auto-restart)', 3],
    ['deactivating (stop)', 3],
    ['reloading (reload)', 0],
  ])('for a unit that is %s it exits with %d', async (active, status) => {
    cli().actives.set('web.service', active);
    const out = `● web.service\n   Active: ${active}\n`;
    expect(await musterctl('status', 'web')).toEqual({ status, out, err: '' });
    expect(await musterctl('status', 'w*')).toEqual({ status, out, err: '' });
  });

  test('shows reserved resources', async () => {
    const name = 'big.service';
    const limits = 'MemoryMax=1G\nMemoryHigh=512M\nCPUQuota=50%\n';
    await musterctl('start', cli().unitFile(name, `${simple}${limits}`));
    await cli().cluster.withdraw(name, m2);
    await cli().cluster.assign(name, m1);
    const muster = '   Muster: reserved: MemoryHigh=512M, CPUQuota=50%\n';
    expect((await musterctl('status', name)).out).toBe(`${shown(name)}${muster}`);
  });

  test('shows that a unit flaps, and that it has failed on other machines', async () => {
    const { cluster } = cli();
    const name = 'weak.service';
    await musterctl('start', cli().unitFile(name, `${simple}[X-Fleet]\nReschedule=on-failure\n`));
    await cluster.withdraw(name, m2);
    cluster.report(await cluster.assign(name, m1), { flapping: 12 });
    await cluster.noteFailures(name, { attempts: 2, machines: [m1, m2] });
    const muster = [
      '   Muster: flapping, restarted 12 times in 10 min\n',
      '   Muster: attempt 2 of 5 after it failed on 1234abcd, 5678abcd\n',
    ].join('');
    expect((await musterctl('status', name)).out).toBe(`${shown(name)}${muster}`);
    expect((await cli().fleetctl('status', name)).out).toBe(shown(name));
    const { out } = await musterctl('status', '-o', 'json', name);
    const failures = { attempts: 2, limit: 5, isExhausted: false, machines: [m1, m2] };
    expect(JSON.parse(out)).toMatchObject([{ failures }]);
  });

  test('says what is missing if a machine does not support the type of a unit', async () => {
    const name = 'srv-data.automount';
    await musterctl('start', cli().unitFile(name, '[Automount]\nWhere=/srv/data\n'));
    const { cluster } = cli();
    await cluster.withdraw(name, m2);
    const assignment = await cluster.assign(name, m1);
    cluster.report(assignment, {
      activeState: 'inactive',
      subState: 'dead',
      result: 'unsupported',
    });
    expect((await musterctl('status', name)).out).toContain(
      "   Muster: unsupported: the machine's kernel has no autofs, or keeps it from containers\n",
    );
  });

  test('returns the worst exit status of several units', async () => {
    await musterctl(
      'start',
      cli().unitFile('bad.service', `${simple}[X-Fleet]\nMachineID=${m1}\n`),
    );
    const { cluster } = cli();
    await cluster.withdraw('bad.service', m2);
    await cluster.assign('bad.service', m1);
    cli().actives.set('bad.service', 'failed');
    const both = `${shown('web.service')}\n● bad.service\n   Active: failed\n`;
    expect(await musterctl('status', 'web', 'bad')).toEqual({ status: 3, out: both, err: '' });
    const err = 'Unit none.service does not exist.\n';
    expect(await musterctl('status', 'bad', 'none', 'web')).toMatchObject({ status: 4, err });
  });

  test('reports a unit that is on no machine', async () => {
    await musterctl('unload', 'web');
    const err = 'Unit web.service does not appear to be loaded.\n';
    expect(await musterctl('status', 'web')).toEqual({ status: 3, out: '', err });
    expect(await cli().fleetctl('status', 'web')).toEqual({ status: 1, out: '', err });
    expect((await cli().fleetctl('status', 'none')).status).toBe(1);
  });

  test('shows a global unit on all machines or on one', async () => {
    await musterctl('start', cli().unitFile('all.service', global));
    expect(await musterctl('status', 'all')).toEqual({
      status: 4,
      out: shown('all.service'),
      err: `Unit all.service: machine ${m2} (host-56) has no TCP listener, so its API can only be reached there\n`,
    });
    const close = await openSecond();
    expect(await musterctl('status', 'all')).toEqual(
      ok(`${shown('all.service')}\n● all.service on m2\n   Active: active (running)\n`),
    );
    expect(await musterctl('status', 'all', '--machine', 'host-56')).toEqual(
      ok('● all.service on m2\n   Active: active (running)\n'),
    );
    await close();
  });

  test('shows the state of the contacted musterd if the cluster is unknown', async () => {
    cli().cluster.store.wipe();
    await until('the store to be distrusted', async () => (await musterctl('status')).status !== 0);
    // The run that has noticed it may have had the answers to its first requests.
    const said = await musterctl('status');
    expect(said).toMatchObject({ status: 3, out: '' });
    expect(said.err).toMatch(/^Machine 1234abcd: as it stands\nerror: etcd is not trusted: /);
  });

  test('exits with 4 for a unit and with 3 for the cluster if the cluster cannot be reached', async () => {
    cli().cluster.store.outage(true);
    const err = 'error: etcd does not answer (an outage was asked for)\n';
    expect(await musterctl('status', 'web')).toEqual({ status: 4, out: '', err });
    await cli().server.close();
    expect((await musterctl('status', 'web')).status).toBe(4);
    expect((await musterctl('status', 'web', '-o', 'json')).status).toBe(4);
    expect((await musterctl('status')).status).toBe(3);
  });
});

describe('journal', () => {
  test('--since shows all lines since then', async () => {
    expect((await musterctl('journal', '--since=1h', 'web')).out).toContain('"lines":null,');
  });

  test('shows the journal from the machine that has the unit', async () => {
    expect(await musterctl('journal', 'web')).toEqual(
      ok('web.service {"lines":10,"follow":false,"since":null,"output":"short"}\n'),
    );
    const times = ['--since', '1 hour ago', '--until=2026-01-02 03:04:05.5'];
    expect(await musterctl('journal', '-n', 'all', ...times, 'web')).toEqual(
      ok(
        'web.service {"lines":null,"follow":false,"since":"1 hour ago","until":"2026-01-02 03:04:05.5","output":"short"}\n',
      ),
    );
    expect(await musterctl('journal', '--grep', 'a|b c', '--since=@5', '-o', 'cat', 'web')).toEqual(
      ok('web.service {"lines":null,"follow":false,"since":"@5","grep":"a|b c","output":"cat"}\n'),
    );
    expect((await musterctl('journal', '-g', 'x', '-n', '3', 'web')).out).toContain('"lines":3,');
  });

  test.each<[string[], number, string]>([
    [['none'], 1, 'error: unit "none.service" does not exist\n'],
    [
      ['-n', 'x', 'web'],
      2,
      "error: option '-n, --lines <n>' argument is invalid. It must be a whole number, 0 or more.\n",
    ],
    [
      ['--since', '$(x)', 'web'],
      1,
      'error: since "$(x)" is not a time as journalctl(1) takes it\n',
    ],
    [['--until', '\n', 'web'], 1, 'error: until "\\n" is not a time as journalctl(1) takes it\n'],
    [['--grep', '', 'web'], 1, 'error: grep must be 1 to 512 printable characters\n'],
    [['-f', 'none'], 1, 'error: unit "none.service" does not exist\n'],
    [
      ['--machine', 'zzzz', 'web'],
      1,
      'error: no machine is "zzzz"; the machines are: host-12, host-56\n',
    ],
  ])('%j exits with %d', async (args, status, err) => {
    expect(await musterctl('journal', ...args)).toEqual({ status, out: '', err });
  });

  test('asks the user to choose among several machines, for a format that is not merged', async () => {
    await musterctl('start', cli().unitFile('all.service', global));
    const err = `error: unit all.service is on 2 machines, choose one with --machine:
  ${m1}  host-12  10.0.0.1
  ${m2}  host-56  10.0.0.2
`;
    expect(await musterctl('journal', '-o', 'verbose', 'all')).toEqual({ status: 1, out: '', err });
    expect(await musterctl('journal', '-f', '-o', 'verbose', 'all')).toEqual({
      status: 1,
      out: '',
      err,
    });
    expect((await musterctl('journal', 'all', '--machine', '10.0.0.1')).status).toBe(0);
  });
});

describe('journal -f', () => {
  const follow = (...args: string[]): Following => new Following(cli(), ['journal', '-f', ...args]);

  test('ends with Ctrl-C', async () => {
    const following = follow('web');
    await following.until('web.service');
    expect(await following.interrupt()).toBe(0);
    expect(following.err).toBe('');
  });

  test('follows a unit to another machine, without a gap', async () => {
    const { cluster } = cli();
    const close = await openSecond();
    const following = follow('-n', '3', 'web');
    await following.until('"lines":3');
    await cluster.withdraw('web.service', m1);
    await cluster.assign('web.service', m2);
    await following.until('on m2');
    expect(await following.interrupt()).toBe(0);
    expect(following.err).toBe(`-- web.service is on ${m2} now --\n`);
    expect(following.out).toMatch(/^web\.service .*\nweb\.service on m2 null -\d+s\n$/);
    await close();
  });

  test('continues when musterd is back, and reports the interruption once', async () => {
    const following = follow('-n', '3', 'web', '--machine', m1);
    await following.until('"lines":3');
    await cli().restartServer(() => following.until('trying again'));
    await following.until('"lines":null');
    expect(await following.interrupt()).toBe(0);
    // The message depends on which part of musterd ends first.
    expect(following.err).toMatch(/^-- .*(?:was cut|ended); trying again --\n$/);
    expect(following.out).toMatch(/^web\.service .*\nweb\.service {"lines":null,.*"since":"-\d+s"/);
  });
});
