import { once } from 'node:events';
import { globSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CheckCommandRunner } from '../commands/check-commands.ts';
import { observe } from '../contract/observe.ts';
import { openSystemd } from '../manager/manager.ts';
import { eventually, memoryLog } from '../testing/fixture.ts';
import { unitDetails } from '../testing/unit-details.ts';
import { uptimeClock } from '../testing/uptime-clock.ts';
import { noUserManagerReason, startUserManager } from '../testing/user-manager.ts';
import { openAutoPortFiles } from './port-files.ts';

test('a port on which a process listens is seen', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const address = server.address();
  const listening = await openAutoPortFiles('/nonexistent').listening();
  server.close();
  expect(listening).toContain(typeof address === 'object' && address?.port);
});

test.each([
  ['fd00::1', 'PORT=20001\nMUSTER_LISTEN_HOST=::\n'],
  ['10.0.0.1', 'PORT=20001\n'],
])('a service on a machine at %s learns where to listen', async (address, lines) => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'muster-ports-'));
  const files = openAutoPortFiles(directory.path, () => address);
  await files.set('a.service', 20_001);
  const [path = ''] = globSync(`${directory.path}/port/*`);
  expect(readFileSync(path, 'utf8')).toBe(`# a.service\n${lines}`);
  expect(await files.given()).toEqual(new Map([['a.service', 20_001]]));
});

function suite(): void {
  test('a service and the command of its check get the latest port, without a reload', async () => {
    const manager = await startUserManager();
    const { env, scratch: directory } = manager;
    const common = { manager: 'user', env, clock: uptimeClock, log: memoryLog() } as const;
    const systemd = openSystemd({
      ...common,
      guardDirectory: directory,
    });
    const commands = new CheckCommandRunner({ ...common, directory });
    const [unit, own] = ['web@a\\x2db.service', join(directory, 'own.env')];
    const text = `[Service]\nType=exec\nEnvironmentFile=${own}\nExecStart=/bin/sleep \${PORT}\n\n[X-Fleet]\nPorts=auto\n`;
    const runsWith = async (port: number): Promise<true | null> => {
      const [loaded] = await systemd.findUnits([unit]);
      if (loaded?.activeState !== 'active' || loaded.job !== null) return null;
      const pid = (await unitDetails(manager, unit))?.mainPid;
      return readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(String(port)) || null;
    };
    try {
      writeFileSync(own, 'PORT=80\n');
      await observe(systemd).write(unit, text);
      for (const port of [20_001, 20_002]) {
        await systemd.ports.set(unit, port);
        await systemd.restart(unit);
        await eventually(
          () => runsWith(port),
          () => port,
          30_000,
        );
      }
      const request = { unit, text, command: 'test ${PORT} = 20002', timeoutMs: 30_000 };
      const end = await commands.run(request, new AbortController().signal);
      expect(end).toMatchObject({ exit: { status: 0 } });
      const next = openSystemd({ ...common, guardDirectory: directory });
      const found = await Promise.all([next.files(), next.ports.given()]);
      await next.close();
      expect(found.map((each) => each.get(unit))).toEqual([
        expect.stringMatching(/^\w{40}$/),
        20_002,
      ]);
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
