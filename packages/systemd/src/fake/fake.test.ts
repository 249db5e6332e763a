import { SystemdUnavailableError } from '@muster/core/runtime/errors';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { FakeSystemd } from './fake.ts';
import { describeInstallContract } from '../contract/install.contract.ts';
import { describeJobContract } from '../contract/job.contract.ts';
import { describeLeaseContract } from '../contract/lease.contract.ts';
import { sha1 } from '../contract/observe.ts';
import { describeSystemdContract, sleeper } from '../contract/systemd.contract.ts';
import type { SystemdContract } from '../contract/systemd.contract.ts';
import { realClock } from '../../../registry/src/store/real-clock.ts';

// Everything here is in memory, so waiting need not take real time.
jest.useFakeTimers();
jest.setTimerTickMode({ mode: 'nextAsync' });
const clock = realClock();

async function make(): Promise<SystemdContract> {
  const systemd = new FakeSystemd(clock);
  return {
    systemd,
    clock,
    addHostUnit: async (name, kind) => systemd.addHostUnit(name, kind),
    tamper: async (name) => systemd.tamper(name),
    crash: async (name) => systemd.crash(name),
    details: async (name) => (await systemd.details([name])).get(name),
    reopen: async () => ({ systemd, close: async () => undefined }),
    close: async () => undefined,
  };
}

describeSystemdContract('the fake systemd', make);
describeJobContract('jobs of the fake systemd', make);
describeInstallContract('[Install] with the fake systemd', make);
describeLeaseContract('the lease with the fake systemd', make);

describe('functions of the fake systemd for tests', () => {
  test('during an outage every call fails, and afterwards the new states are visible', async () => {
    const systemd = new FakeSystemd(clock);
    let changes = 0;
    systemd.onChange(() => {
      changes += 1;
    });
    await systemd.writeFile('a.service', { hash: sha1(sleeper), text: sleeper });
    await systemd.startByHost('a.service');
    systemd.outage(true);
    await expect(systemd.listUnits()).rejects.toBeInstanceOf(SystemdUnavailableError);
    await expect(systemd.start('a.service')).rejects.toBeInstanceOf(SystemdUnavailableError);
    systemd.crash('a.service');
    systemd.outage(false);
    expect(await systemd.listUnits()).toMatchObject([{ name: 'a.service', activeState: 'failed' }]);
    expect(changes).toBe(2);
    expect(systemd.asked).toEqual([]);
  });

  test('a reboot removes units and files, but not those of the host', async () => {
    const systemd = new FakeSystemd(clock);
    systemd.addHostUnit('ssh.service', 'fragment');
    await systemd.writeFile('a.service', { hash: sha1(sleeper), text: sleeper });
    await systemd.startByHost('a.service');
    systemd.reboot();
    expect((await systemd.listUnits()).map((unit) => unit.name)).toEqual(['ssh.service']);
    expect((await systemd.files()).size).toBe(0);
  });

  test('a script overrides the unit file', async () => {
    const systemd = new FakeSystemd(clock);
    systemd.script('a.service', { isOneshot: true, exitCode: 3 });
    await systemd.writeFile('a.service', { hash: sha1(sleeper), text: sleeper });
    const ended = new Promise((resolve) => systemd.onJobEnd(resolve));
    await systemd.start('a.service');
    expect(await ended).toEqual({ unit: 'a.service', type: 'start', result: 'failed' });
  });
});

test('a shutdown stops all units and starts none, and a soft reboot keeps /run', async () => {
  const clock = new VirtualClock();
  const systemd = new FakeSystemd(clock);
  const text = '[Service]\nExecStart=/bin/sleep infinity\n';
  await systemd.writeFile('a.service', { hash: 'h', text });
  systemd.script('a.service', { stopMs: 500 });
  await systemd.start('a.service');
  await clock.advance(0);
  const states = async () => (await systemd.listUnits()).map((unit) => unit.activeState);
  expect(await states()).toEqual(['active']);
  systemd.shutdown();
  await clock.advance(0);
  expect(await systemd.isStopping()).toBe(true);
  expect(await states()).toEqual(['deactivating']);
  await expect(systemd.start('a.service')).rejects.toThrow('the machine shuts down');
  await clock.advance(500);
  expect(await states()).toEqual([]);
  systemd.reboot(true);
  expect(await systemd.isStopping()).toBe(false);
  expect([...(await systemd.files()).keys()]).toEqual(['a.service']);
  systemd.reboot();
  expect([...(await systemd.files()).keys()]).toEqual([]);
});
