// needs: systemd
// suite: quick
import { appendFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Systemd } from '@muster/core/interfaces/systemd';
import { describeInstallContract } from './contract/install.contract.ts';
import { describeJobContract } from './contract/job.contract.ts';
import { describeLeaseContract } from './contract/lease.contract.ts';
import { openSystemd } from './manager/manager.ts';
import { describeSystemdContract } from './contract/systemd.contract.ts';
import type { SystemdContract } from './contract/systemd.contract.ts';
import { memoryLog } from './testing/fixture.ts';
import { unitDetails } from './testing/unit-details.ts';
import { uptimeClock } from './testing/uptime-clock.ts';
import { startUserManager, noUserManagerReason } from './testing/user-manager.ts';
import type { UserManager } from './testing/user-manager.ts';

function open(manager: UserManager): Systemd & { close(): Promise<void> } {
  return openSystemd({
    manager: 'user',
    env: manager.env,
    guardDirectory: join(manager.scratch, 'muster'),
    clock: uptimeClock,
    log: memoryLog(),
  });
}

async function make(): Promise<SystemdContract> {
  const manager = await startUserManager();
  const systemd = open(manager);
  return {
    systemd,
    clock: uptimeClock,
    addHostUnit: async (name, kind) => {
      if (kind === 'mask') symlinkSync('/dev/null', join(manager.etcDirectory, name));
      else writeFileSync(join(manager.usrDirectory, name), '[Service]\nExecStart=/bin/true\n');
    },
    tamper: async (name) => appendFileSync(join(manager.unitDirectory, name), '# by hand\n'),
    crash: async (name) => {
      const pid = (await unitDetails(manager, name))?.mainPid ?? 0;
      if (pid === 0) throw new Error(`${name} has no main process`);
      process.kill(pid, 'SIGKILL');
    },
    details: (name) => unitDetails(manager, name),
    reopen: async () => {
      const other = open(manager);
      return { systemd: other, close: () => other.close() };
    },
    close: async () => {
      await systemd.close();
      await manager.stop();
    },
  };
}

const reason = noUserManagerReason();
if (reason === null) {
  describeSystemdContract('a real systemd', make);
  describeJobContract('jobs of a real systemd', make);
  describeInstallContract('[Install] with a real systemd', make);
  describeLeaseContract('the lease with a real systemd', make);
}
// oxlint-disable-next-line jest/no-disabled-tests -- it says what this machine lacks
else test.skip(`a real systemd: left out, because ${reason}`, () => undefined);
