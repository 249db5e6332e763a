import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { observe } from '../contract/observe.ts';
import { healthCheckUnitPrefix } from '../dbus/unit-names.ts';
import { defaultUnitDirectory } from '../files/locations.ts';
import { openSystemd } from '../manager/manager.ts';
import { memoryLog } from '../testing/fixture.ts';
import { uptimeClock } from '../testing/uptime-clock.ts';
import { noUserManagerReason, startUserManager } from '../testing/user-manager.ts';
import { CheckCommandRunner } from './check-commands.ts';

function suite(): void {
  test('a command that systemd starts only after its timeout is killed too', async () => {
    const manager = await startUserManager();
    const { env, scratch: directory } = manager;
    const common = { manager: 'user', env, clock: uptimeClock, log: memoryLog() } as const;
    const systemd = openSystemd({ ...common, guardDirectory: directory });
    const commands = new CheckCommandRunner({ ...common, directory });
    const [unit, text] = ['slow.service', '[Service]\nType=oneshot\nExecStart=/bin/sleep 1\n'];
    try {
      // The dependency keeps the command's job in the queue, as a busy systemd does.
      const dropIns = join(defaultUnitDirectory('user', env), `${healthCheckUnitPrefix}.service.d`);
      mkdirSync(dropIns, { recursive: true });
      writeFileSync(join(dropIns, 'late.conf'), `[Unit]\nWants=${unit}\nAfter=${unit}\n`);
      await observe(systemd).write(unit, text);
      const request = { unit, text, command: 'sleep 600', timeoutMs: 100 };
      const end = await commands.run(request, new AbortController().signal);
      expect(end.type).toBe('timeout');
      const checks = await systemd.findUnits([`${healthCheckUnitPrefix}*`]);
      expect(checks.filter(({ job }) => job !== null)).toEqual([]);
    } finally {
      await commands.close();
      await systemd.close();
      await manager.stop();
    }
  }, 90_000);
}

const reason = noUserManagerReason();
if (reason === null) suite();
// oxlint-disable-next-line jest/no-disabled-tests -- it says what this machine lacks
else test.skip(`a real systemd: left out, because ${reason}`, () => undefined);
