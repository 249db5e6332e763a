import { until } from '../../../../../registry/src/testing/fixture.ts';
import { m1, m2, simple, useCliCluster } from '../../testing/cli-cluster.ts';
import type { Ended } from '../../testing/cli-cluster.ts';

jest.setTimeout(120_000);

const cli = useCliCluster();
const musterctl = (...args: string[]): Promise<Ended> => cli().musterctl(...args);
const lines = (...all: string[]): string => all.map((line) => `${line}\n`).join('');

/** The machine m2 has units and disappears. */
beforeEach(async () => {
  cli().unitFile('all.service', `${simple}[X-Fleet]\nGlobal=true\n`);
  cli().unitFile('web@.service', simple);
  await musterctl('start', 'all.service', 'web@{1..4}');
  await cli().cluster.removeMachine(m2);
});

const held = async (): Promise<void> => {
  const reason = '3 of 5 machines are down';
  await cli().cluster.brake({ isOn: true, machines: [m2], reason, at: 1_700_000_000_000 });
};

const loss = [
  `Machine ${m2} has 3 units:`,
  '  all.service (global)',
  '  web@2.service',
  '  web@4.service',
];

/** Does what a leader does when a user forgets a machine. */
const forgetWhenAsked = async (): Promise<void> => {
  await until('the loss', () => cli().cluster.loss(m2));
  await cli().cluster.endLoss(m2);
};

test('tables show an absent machine, and other formats only on request', async () => {
  expect((await musterctl('list-machines')).out).toBe(
    lines(
      'MACHINE      IP        METADATA            STATE',
      '1234abcd...  10.0.0.1  disk=ssd,region=eu  present',
      '5678abcd...  -         -                   absent',
    ),
  );
  const names = async (...args: string[]): Promise<string> =>
    (await musterctl('list-machines', '-o', 'name', ...args)).out;
  expect(await names()).toBe(lines(m1));
  expect(await names('--state', 'absent')).toBe(lines(m2));
  expect(await names('--state', 'absent', '--metadata', 'a=b')).toBe('');
  expect((await cli().fleetctl('list-machines')).out).not.toContain('5678abcd');
});

test('status names the absent machine', async () => {
  const { out } = await musterctl('status');
  expect(out).toContain(lines('  Machines that are down:', '    host-56: 3 units'));
});

describe('the brake', () => {
  test('reports that it is off', async () => {
    expect(await musterctl('brake')).toEqual({
      status: 0,
      out: lines('Failover is not paused.', `  ${m2}: 3 units`),
      err: '',
    });
    expect(await musterctl('brake', 'release')).toEqual({
      status: 0,
      out: lines('No unit is held back by a failover pause.'),
      err: '',
    });
  });

  test('lists the units that it holds back, also as JSON', async () => {
    await held();
    const { out } = await musterctl('brake');
    expect(out).toContain(
      'Failover is paused since 2023-11-14T22:13:20.000Z, 3 of 5 machines are down: their units',
    );
    expect(out).toContain(`  ${m2}: 3 units, held back`);
    expect(JSON.parse((await musterctl('brake', 'show', '-o', 'json')).out)).toMatchObject({
      isOn: true,
      absent: [{ id: m2, units: 3, isHeldBack: true }],
    });
  });

  test('without a terminal, release requires --yes', async () => {
    await held();
    const refused = await musterctl('brake', 'release');
    expect(refused).toEqual({
      status: 2,
      out: lines(...loss),
      err: 'error: there is no terminal to ask on: say --yes if you mean it\n',
    });
    expect(cli().cluster.loss(m2)).toBeNull();
    expect(await musterctl('brake', 'release', '--yes')).toEqual({
      status: 0,
      out: lines(...loss, `Machine ${m2} is accepted as lost.`),
      err: '',
    });
    expect(cli().cluster.loss(m2)).toContain('"by":"tester@box"');
    expect((await musterctl('brake')).out).toContain('accepted as lost by tester@box');
  });

  test('release -o json prints only JSON on standard output', async () => {
    expect((await musterctl('brake', 'release', '-o', 'json')).out).toBe(lines('[]'));
    await held();
    const { status, out, err } = await musterctl('brake', 'release', '-y', '-o', 'json');
    expect([status, JSON.parse(out), err]).toEqual([
      0,
      [{ machine: m2, result: 'accepted' }],
      lines(...loss),
    ]);
  });

  test('on a terminal, release asks for confirmation', async () => {
    await held();
    const release = (typed: string): Promise<string> =>
      cli().onTerminal('musterctl', ['brake', 'release'], {}, typed);
    expect(await release('n\n')).toContain('error: nothing was changed');
    expect(cli().cluster.loss(m2)).toBeNull();
    const said = await release('y\n');
    expect(said).toContain('Place these units elsewhere? [y/N] ');
    expect(said).toContain('Machine host-56 is accepted as lost.');
  });

  test('release refuses a machine that is present', async () => {
    const { status, err } = await musterctl('brake', 'release', '-y', m1, m2);
    expect([status, err]).toEqual([
      1,
      lines(`Machine ${m1} is not lost: it is there.`, 'error: 1 of 2 machines are not lost'),
    ]);
    expect(cli().cluster.loss(m2)).not.toBeNull();
  });
});

describe('machine forget', () => {
  test('finds the machine by the beginning of its id', async () => {
    const [ended] = await Promise.all([
      musterctl('machine', 'forget', '--yes', '5678'),
      forgetWhenAsked(),
    ]);
    expect(ended).toEqual({
      status: 0,
      out: lines(...loss, `Machine ${m2} is removed.`),
      err: '',
    });
    expect(await musterctl('machine', 'forget', '--yes', m2)).toEqual({
      status: 0,
      out: lines(`Nothing is known of machine ${m2}.`),
      err: '',
    });
  });

  test.each([
    ['one that is there', 'host-12', /is there: .* only a machine that is down.*musterctl leave/],
    ['one that does not exist', '9999', /no machine is "9999"/],
  ])('refuses %s', async (_, machine, message) => {
    const { status, err } = await musterctl('machine', 'forget', '--yes', machine);
    expect(status).toBe(1);
    expect(err).toMatch(message);
  });

  test('prints the units of the machine as JSON', async () => {
    const [{ status, out }] = await Promise.all([
      musterctl('machine', 'forget', '--yes', '-o', 'json', m2),
      forgetWhenAsked(),
    ]);
    const units = ['all.service', 'web@2.service', 'web@4.service'];
    expect([status, JSON.parse(out)]).toEqual([0, [{ machine: m2, result: 'forgotten', units }]]);
  });

  test('refuses a machine whose musterd was stopped', async () => {
    cli().cluster.addMachine(m2, '10.0.0.2', { awaySince: 5 });
    const { status, err } = await musterctl('machine', 'forget', '--yes', m2);
    expect([status, err]).toEqual([
      1,
      lines(
        `error: machine ${m2} is away after an orderly stop of its musterd: this command removes only a machine that is down`,
      ),
    ]);
  });

  test('reports that the request is stored if the leader does not answer in time [nightly]', async () => {
    const { status, err } = await musterctl('machine', 'forget', '--yes', m2);
    expect([status, err]).toEqual([
      1,
      lines(
        `error: ${m2} is not removed yet: the leader does it as soon as there is one, and nothing that must not run twice can be up there any more`,
      ),
    ]);
    expect(cli().cluster.loss(m2)).toContain('"isForgotten":true');
  }, 30_000);

  test('on a terminal, the machine has its host name', async () => {
    const shown = (...args: string[]) => cli().onTerminal('musterctl', args, {});
    expect(await shown('status')).toContain('host-56: 3 units');
    const [said] = await Promise.all([shown('machine', 'forget', '-y', m2), forgetWhenAsked()]);
    expect(said).toMatch(/Machine host-56 has 3 units.*Machine host-56 is removed/s);
  });

  test('asks for confirmation', async () => {
    const said = await cli().onTerminal('musterctl', ['machine', 'forget', '5678'], {}, '\n');
    expect(said).toContain('Remove it, and place its units elsewhere? [y/N] ');
    expect(said).toContain('nothing was changed');
    expect(cli().cluster.loss(m2)).toBeNull();
  });
});
