import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { observe } from '../contract/observe.ts';
import { healthCheckUnitPrefix } from '../dbus/unit-names.ts';
import { defaultUnitDirectory } from '../files/locations.ts';
import { openSystemd } from '../manager/manager.ts';
import { eventually, memoryLog } from '../testing/fixture.ts';
import { uptimeClock } from '../testing/uptime-clock.ts';
import { noUserManagerReason, startUserManager } from '../testing/user-manager.ts';
import { CheckCommandRunner } from './check-commands.ts';

jest.setTimeout(90_000);

const unit = 'slow.service';
const text = '[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/sleep 1\n';

async function setUp() {
  const manager = await startUserManager();
  const { env, scratch: directory } = manager;
  const common = { manager: 'user', env, clock: uptimeClock, log: memoryLog() } as const;
  const systemd = openSystemd({ ...common, guardDirectory: directory });
  const commands = new CheckCommandRunner({ ...common, directory });
  const successor = new CheckCommandRunner({ ...common, directory });
  const mark = join(directory, 'started');
  const command = `/bin/sh -c 'touch ${mark}; exec sleep 600'`;
  return {
    env,
    systemd,
    successor,
    hang: (timeoutMs: number) =>
      commands.run({ unit, text, command, timeoutMs }, new AbortController().signal),
    hasStarted: () => existsSync(mark),
    checks: () => systemd.findUnits([`${healthCheckUnitPrefix}*`]),
    close: async () => {
      await Promise.all([commands.close(), successor.close(), systemd.close()]);
      await manager.stop();
    },
  };
}

function suite(): void {
  let fixture: Awaited<ReturnType<typeof setUp>>;
  beforeEach(async () => {
    fixture = await setUp();
    await observe(fixture.systemd).write(unit, text);
  });
  afterEach(() => fixture.close());

  test('a command that systemd starts only after its timeout is killed too', async () => {
    const { env, systemd, hang, checks } = fixture;
    // The dependency keeps the command's job in the queue, as a busy systemd does.
    const dropIns = join(defaultUnitDirectory('user', env), `${healthCheckUnitPrefix}.service.d`);
    mkdirSync(dropIns);
    writeFileSync(join(dropIns, 'late.conf'), `[Unit]\nWants=${unit}\nAfter=${unit}\n`);
    expect(await hang(100)).toMatchObject({ type: 'timeout' });
    expect(await systemd.findUnits([unit])).toMatchObject([{ activeState: 'active' }]);
    expect((await checks()).filter(({ job }) => job !== null)).toEqual([]);
  });

  test('a command that an earlier musterd has started is killed', async () => {
    const { successor, hang, hasStarted } = fixture;
    const end = hang(30_000);
    await eventually(
      async () => hasStarted() || null,
      () => 'no running command',
      30_000,
    );
    successor.removeLeftovers();
    expect(await end).toMatchObject({ type: 'exited', exit: { code: 'killed' } });
  });
}

const reason = noUserManagerReason();
if (reason === null) suite();
// oxlint-disable-next-line jest/no-disabled-tests -- it says what this machine lacks
else test.skip(`a real systemd: left out, because ${reason}`, () => undefined);
