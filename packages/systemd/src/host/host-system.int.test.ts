import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { SystemdRefusedError, SystemdUnavailableError } from '@muster/core/runtime/errors';
import { Message, sessionBus } from 'dbus-next';
import type { MessageBus } from 'dbus-next';
import { eventually } from '../testing/fixture.ts';
import { uptimeClock } from '../testing/uptime-clock.ts';
import { noUserManagerReason, startUserManager } from '../testing/user-manager.ts';
import type { UserManager } from '../testing/user-manager.ts';
import { BusOsRebootServices } from './host-system.ts';

const ignore = (): void => undefined;
const log = { debug: ignore, info: ignore, warn: ignore, error: ignore };
const describeHere = noUserManagerReason() === null ? describe : describe.skip;

describeHere('fakes of update_engine and logind on a real message bus', () => {
  let manager: UserManager;
  let bus: MessageBus;
  let host: BusOsRebootServices;

  beforeAll(async () => {
    manager = await startUserManager();
    bus = sessionBus({ busAddress: manager.busAddress });
    bus.on('error', ignore);
    host = new BusOsRebootServices({
      env: { DBUS_SYSTEM_BUS_ADDRESS: manager.busAddress },
      clock: uptimeClock,
      log,
    });
  }, 30_000);

  afterAll(async () => {
    bus.disconnect();
    await host.close();
    await manager.stop();
  });

  function serve(method: string, signature: string, body: () => unknown[]): void {
    bus.addMethodHandler((call: Message) => {
      if (`${call.path} ${call.interface}.${call.member}` !== method) return false;
      bus.send(Message.newMethodReturn(call, signature, body()));
      return true;
    });
  }

  test('the failed units of systemd are listed', async () => {
    expect(await host.failedUnits()).not.toContain('broken.service');
    const env = { ...process.env, ...manager.env };
    spawnSync('systemd-run', ['--user', '--wait', '--unit=broken', '/bin/false'], { env });
    expect(await host.failedUnits()).toContain('broken.service');
  });

  test('the failed jobs of timers are left out, but not a daemon that a timer starts', async () => {
    const env = { ...process.env, ...manager.env };
    const units = {
      job: ['-pType=oneshot'],
      simple: [],
      daemon: ['-pRestart=always', '-pStartLimitBurst=1'],
    };
    for (const [name, options] of Object.entries(units)) {
      const timer = [`--unit=${name}`, '--on-active=1h'];
      spawnSync('systemd-run', ['--user', ...timer, ...options, '/bin/false'], { env });
      spawnSync('systemctl', ['--user', 'start', '--wait', name], { env });
      // The start ends with the first run, and the daemon fails only when its restart is refused.
      const state = () => spawnSync('systemctl', ['--user', 'is-failed', name], { env });
      await eventually(
        () => state().status === 0 || null,
        () => `${name} is ${String(state().stdout)}`,
      );
    }
    const failed = await host.failedUnits();
    expect(Object.keys(units).filter((name) => failed.includes(`${name}.service`))).toEqual([
      'daemon',
    ]);
  });

  test('update_engine has a version for the reboot only in its last state', async () => {
    expect(await host.stagedVersion()).toBeNull();
    await bus.requestName('com.coreos.update1', 0);
    await expect(host.stagedVersion()).rejects.toThrow(SystemdRefusedError);
    let state = '';
    serve('/com/coreos/update1 com.coreos.update1.Manager.GetStatus', 'xdssx', () => [
      1,
      0.5,
      `UPDATE_STATUS_${state}`,
      '4230.2.1',
      9,
    ]);
    for (state of ['IDLE', 'DOWNLOADING', 'FINALIZING', 'REPORTING_ERROR_EVENT']) {
      expect(await host.stagedVersion()).toBeNull();
    }
    state = 'UPDATED_NEED_REBOOT';
    expect(await host.stagedVersion()).toBe('4230.2.1');
  });

  test('a masked logind has no locks, however the bus reports that it cannot be started', async () => {
    const name = 'org.freedesktop.login1';
    writeFileSync(
      join(manager.scratch, `${name}.service`),
      `[D-BUS Service]\nName=${name}\nExec=/bin/false\n`,
    );
    const config = join(manager.env['HOME'] ?? '', 'bus.conf');
    const original = readFileSync(config, 'utf8');
    const reload = async (text: string): Promise<void> => {
      writeFileSync(config, text);
      const destination = 'org.freedesktop.DBus';
      await bus.call(
        new Message({ destination, path: '/', interface: destination, member: 'ReloadConfig' }),
      );
    };
    await reload(original.replace('</busconfig>', `<servicedir>${manager.scratch}</servicedir>$&`));
    await expect(host.blockers()).rejects.toThrow(SystemdUnavailableError);
    const env = { ...process.env, ...manager.env };
    spawnSync('systemctl', ['--user', 'mask', 'systemd-logind.service'], { env });
    expect(await host.blockers()).toEqual([]);
    await reload(original);
  });

  test('only locks that block a shutdown count', async () => {
    expect(await host.blockers()).toEqual([]);
    await bus.requestName('org.freedesktop.login1', 0);
    serve(
      '/org/freedesktop/login1 org.freedesktop.login1.Manager.ListInhibitors',
      'a(ssssuu)',
      () => [
        [
          ['shutdown', 'upgrades', 'packages', 'delay', 0, 7],
          ['sleep', 'player', 'a film', 'block', 0, 8],
          ['sleep:shutdown', 'backup', 'it copies', 'block', 0, 9],
        ],
      ],
    );
    expect(await host.blockers()).toEqual([{ who: 'backup', why: 'it copies' }]);
  });
});
