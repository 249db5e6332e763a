import { clock, m1, m2, simple, useCliCluster } from '../../testing/cli-cluster.ts';
import type { Ended } from '../../testing/cli-cluster.ts';

const cli = useCliCluster();
const musterctl = (...args: string[]): Promise<Ended> => cli().musterctl(...args);
const ok = (out: string, err = ''): Ended => ({ status: 0, out, err });
const failed = (err: string): Ended => ({ status: 1, out: '', err });

beforeEach(async () => {
  cli().unitFile('all.service', `${simple}[X-Fleet]\nGlobal=true\n`);
  cli().unitFile('web@.service', simple);
  await musterctl('start', 'all.service', 'web@{1..3}');
});

/** Returns how many restarts were requested: of the unit in total, on m1 only and on m2 only. */
const restarts = async (unit: string): Promise<string> => {
  const found = await cli().cluster.unit(unit);
  const own = [m1, m2].map((id) => found?.perMachine?.[id]?.restarts ?? 0);
  return [found?.restarts, ...own].join(' ');
};

test('a unit is restarted on all its machines', async () => {
  expect(await musterctl('restart', 'all')).toEqual(
    ok('Unit all.service launched on 2 machines\n'),
  );
  expect(await restarts('all.service')).toBe('1 0 0');
  expect((await musterctl('restart', 'web@*')).out.split('\n')).toHaveLength(4);
});

test.each([
  ['its id', m2],
  ['the beginning of it', '5678'],
  ['its host name', 'host-56'],
  ['its address', '10.0.0.2'],
])('on one machine, named by %s', async (_, machine) => {
  expect(await musterctl('restart', 'all', '--machine', machine)).toEqual(
    ok('Unit all.service launched on 5678abcd.../10.0.0.2\n'),
  );
  expect(await restarts('all.service')).toBe('0 0 1');
});

test('--machine can be repeated, and a pattern restarts only the units on that machine', async () => {
  const two = ['--machine', '1234', '--machine', '5678'];
  expect(await musterctl('restart', 'all', ...two)).toEqual(
    ok('Unit all.service launched on 2 machines\n'),
  );
  expect(await restarts('all.service')).toBe('0 1 1');
  const onM1 = (await cli().cluster.unit('web@1.service'))?.name;
  expect(onM1).toBe('web@1.service');
  const { status, out, err } = await musterctl('restart', 'web@*', '--machine', '1234');
  expect({ status, err }).toEqual({ status: 0, err: '' });
  const told = out.trim().split('\n');
  expect(told.length).toBeLessThan(3);
  expect(told.every((line) => line.endsWith(' launched on 1234abcd.../10.0.0.1'))).toBe(true);
});

test('a loaded template cannot be restarted or stopped', async () => {
  cli().unitFile('ask@.service', `${simple}[X-Fleet]\nGlobal=true\n`);
  await musterctl('load', 'ask@.service');
  await musterctl('start', 'ask@1');
  for (const verb of ['restart', 'stop']) {
    const { status, out, err } = await musterctl(verb, 'ask@*');
    expect({ status, err }).toMatchObject({ status: 0 });
    expect(out).toMatch(/^Unit ask@1\.service [^\n]*\n$/);
    const command = verb === 'restart' ? 'restart --rolling' : verb;
    expect(await musterctl(verb, 'ask@')).toMatchObject({
      status: 1,
      err: expect.stringContaining(`For all its instances, type: musterctl ${command} 'ask@*'\n`),
    });
  }
});

test('a failure on another machine does not matter', async () => {
  const { cluster } = cli();
  cluster.behaviour = null;
  cluster.report(await cluster.assign('all.service', m1), { activeState: 'failed' });
  const restarting = musterctl('restart', 'all', '--machine', m2);
  while ((await restarts('all.service')) === '0 0 0') {
    await clock.sleep(5, new AbortController().signal);
  }
  cluster.report(await cluster.assign('all.service', m2));
  expect(await restarting).toEqual(ok('Unit all.service launched on 5678abcd.../10.0.0.2\n'));
});

test('a unit that is not on the machine is refused, and the others are restarted', async () => {
  await musterctl('destroy', 'web@2', 'web@3');
  const machine = (await cli().musterctl('list-units', '-o', 'json', 'web@1')).out;
  const other = machine.includes(m1) ? m2 : m1;
  expect(await musterctl('restart', 'web@1', 'all', 'none', '--machine', other)).toEqual({
    status: 1,
    out: `Unit all.service launched on ${other.slice(0, 8)}.../${other === m1 ? '10.0.0.1' : '10.0.0.2'}\n`,
    err: `Unit none.service does not exist.
Unit web@1.service is not on ${other}
error: 2 of the arguments could not be done
`,
  });
  expect((await musterctl('restart', 'all', '--machine', '9'.repeat(32))).err).toContain(
    `Unit all.service is not on ${'9'.repeat(32)}\n`,
  );
});

test('an unknown machine is refused', async () => {
  expect(await musterctl('restart', 'all', '--machine', 'zzzz')).toEqual(
    failed('error: no machine is "zzzz"; the machines are: host-12, host-56\n'),
  );
});

test('a loaded or inactive unit is refused with --machine', async () => {
  await musterctl('stop', 'all');
  const one = ['restart', 'all', '--machine', m1];
  expect(await musterctl(...one)).toEqual(
    failed(`Unable to restart unit all.service in state loaded on single machines; start runs it wherever it is
error: 1 of the arguments could not be done
`),
  );
  expect(await musterctl('restart', 'all')).toEqual(
    ok('Unit all.service launched on 2 machines\n'),
  );
  await musterctl('unload', 'all');
  for (const args of [one, ['restart', 'all']]) {
    expect(await musterctl(...args)).toEqual(
      failed(`Unable to restart unit all.service in state inactive
error: 1 of the arguments could not be done
`),
    );
  }
});

test.each([
  ['restart', 'Type=oneshot\n', 'nightly.timer', 'Unit=job.service\n'],
  ['start', '', 'job.timer', ''],
])('%s says that the service of a timer will run again', async (verb, type, timer, unit) => {
  cli().unitFile('job.service', `${simple}${type}`);
  cli().unitFile(timer, `[Timer]\nOnCalendar=daily\n${unit}[X-Fleet]\nMachineOf=job.service\n`);
  await musterctl('load', 'job.service');
  await musterctl('start', timer);
  expect((await musterctl(verb, 'job.service')).err).toBe(
    `warning: job.service: it is launched now, so it will run again at each reboot or failover: when this run has ended, \`musterctl stop job.service\` leaves it to ${timer} again\n`,
  );
});
