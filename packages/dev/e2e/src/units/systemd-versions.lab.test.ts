// lab: 240 s
// needs: root:trixie
// suite: nightly
import { resolve } from 'node:path';
import { Cluster, sleeper } from '@muster/lab/cluster';
import { labSystems, waitFor } from '@muster/lab/lab';

// Tests everything that muster uses of systemd, with each version of systemd that the lab has.

jest.setTimeout(300_000);

const repository = resolve(import.meta.dirname, '../../../../..');

describe.each(labSystems)('on machines of %s', (system) => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await Cluster.up(2, { system, binds: [repository] });
  });
  afterAll(() => cluster?.lab.down());

  /** Returns the machine and the main process of the only running copy. */
  const whereItRuns = async (unit: string): Promise<{ machine: number; mainPid: number }> => {
    const running = await cluster.running([unit]);
    const [copy] = running;
    if (copy === undefined || running.length > 1) throw new Error(JSON.stringify(running));
    return copy;
  };

  const musterctl = async (...args: string[]): Promise<string> => {
    const { status, stdout, stderr } = await cluster.lab.musterctl(args);
    if (status !== 0)
      throw new Error(`musterctl ${args.join(' ')} ended with ${status}: ${stderr}`);
    return stdout.trim();
  };

  const stateBecomes = (unit: string, activeState: string): Promise<unknown> =>
    waitFor(
      `${unit} to be ${activeState}`,
      async () => {
        const state = (await cluster.states()).find((each) => each.unit === unit);
        return state?.activeState === activeState
          ? { done: true, value: null }
          : { done: false, saw: JSON.stringify(state) };
      },
      30_000,
    );

  // On the host, these suites run anyway.
  if (system !== 'host') {
    test('the contract suites of packages/systemd pass', async () => {
      // Debian's own Node.js is too old for muster.
      const jest = '/opt/node/bin/node node_modules/jest/bin/jest.js "packages/systemd/.*int.test"';
      const { stdout, stderr } = await cluster.lab.try(1, `cd '${repository}' && ${jest}`);
      // All tests have to run: skipped ones would not be noticed.
      const isDone = /^Tests: +(\d+) passed, \1 total$/m.test(stderr);
      if (!isDone) throw new Error(`${stdout}${stderr}`);
    }, 300_000);

    // Soft reboots need systemd 254.
    test('musterd comes back after a soft reboot', async () => {
      const invocation = 'systemctl show -P InvocationID musterd';
      const before = await cluster.lab.sh(2, `${invocation}; systemctl soft-reboot`);
      await waitFor(
        'another musterd on machine 2',
        async () => {
          const look = `systemctl is-active musterd && ${invocation}`;
          const { stdout, stderr } = await cluster.lab.try(2, look);
          const [active, now] = stdout.trim().split('\n');
          return active === 'active' && now !== before
            ? { done: true, value: null }
            : { done: false, saw: `${stdout}${stderr}` };
        },
        30_000,
      );
      await cluster.settled();
    });
  }

  test('a unit is started, restarted, changed, stopped, started and destroyed', async () => {
    const unit = 'web.service';
    await cluster.launch([sleeper(unit)]);
    const first = await whereItRuns(unit);

    await musterctl('restart', unit);
    const second = await whereItRuns(unit);
    expect(second.machine).toBe(first.machine);
    expect(second.mainPid).not.toBe(first.mainPid);

    const file = '[Service]\nExecStart=/bin/sleep 1234567\n';
    await cluster.launch([{ name: unit, file, replace: true, restart: true }]);
    const third = await whereItRuns(unit);
    expect(
      await cluster.lab.sh(third.machine, `tr '\\0' ' ' </proc/${third.mainPid}/cmdline`),
    ).toBe('/bin/sleep 1234567');

    await musterctl('stop', unit);
    expect(await cluster.running([unit])).toEqual([]);
    await musterctl('start', unit);
    await whereItRuns(unit);

    await cluster.destroy([unit]);
    for (const machine of [1, 2]) {
      expect(await cluster.lab.sh(machine, `systemctl show -P LoadState ${unit}`)).toBe(
        'not-found',
      );
    }
  });

  test('a unit that fails is reported with the reason, and runs with a corrected file', async () => {
    const unit = 'broken.service';
    await (
      await cluster.api()
    ).writeUnits([
      { name: unit, file: '[Service]\nExecStart=/bin/false\n', desiredState: 'launched' },
    ]);
    await stateBecomes(unit, 'failed');
    expect(await musterctl('list-units', '--no-legend', '--fields=failure', unit)).toBe(
      '1/FAILURE',
    );
    await cluster.launch([{ ...sleeper(unit), replace: true, restart: true }]);
    await whereItRuns(unit);
    await cluster.destroy([unit]);
  });

  // With Type=simple, systemd calls such a service active until its process has ended.
  test.each([
    ['program', 'ExecStart=/usr/bin/no-such-program', '203/EXEC'],
    ['user', 'ExecStart=/bin/sleep infinity\nUser=no-such-user', '217/USER'],
    ['directory', 'ExecStart=/bin/sleep infinity\nWorkingDirectory=/no/such', '200/CHDIR'],
  ])('start and restart fail if the %s of a service is missing', async (what, lines, failure) => {
    const unit = `no-${what}.service`;
    await cluster.lab.try(1, `cat >/root/${unit}`, `[Service]\n${lines}\n`);
    for (const command of [`start /root/${unit}`, `start ${unit}`, `restart ${unit}`]) {
      const { status, stdout, stderr } = await cluster.lab.try(1, `musterctl ${command}`);
      expect(`${command}: ${status} ${stdout}${stderr}`).toMatch(
        new RegExp(`^${command}: 1 .*${failure}`),
      );
    }
    await cluster.destroy([unit]);
  });

  test('a unit with MachineID= runs again after a reboot of its machine', async () => {
    const unit = 'here.service';
    const { id } = cluster.at(2);
    await cluster.launch([sleeper(unit, `MachineID=${id}`)]);
    const bootId = 'cat /proc/sys/kernel/random/boot_id';
    const before = await cluster.lab.sh(2, `${bootId}; systemctl reboot`);
    await waitFor(
      `${unit} to run in another boot of machine 2`,
      async () => {
        const look = `${bootId}; systemctl is-active ${unit}`;
        const { stdout, stderr } = await cluster.lab.try(2, look);
        const [boot, active] = stdout.trim().split('\n');
        return boot !== before && active === 'active'
          ? { done: true, value: null }
          : { done: false, saw: `${stdout}${stderr}` };
      },
      45_000,
    );
    await cluster.settled();
    await cluster.destroy([unit]);
  });

  test('a unit runs elsewhere after a power cut', async () => {
    const unit = 'mover.service';
    await cluster.launch([sleeper(unit)]);
    const { machine } = await whereItRuns(unit);
    const other = 3 - machine;
    await cluster.lab.kill(machine);
    expect(await cluster.waitForActive(unit, [other], 60_000, other)).toBe(other);
    await cluster.lab.boot(machine);
    await cluster.settled();
    await cluster.destroy([unit], other);
  });
});
