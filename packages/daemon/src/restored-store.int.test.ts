// needs: etcd etcdctl
import { execFileSync } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { createApiClient } from '@muster/client/client';
import type { ApiClient } from '@muster/client/client';
import { noUserManagerReason, startUserManager } from '@muster/systemd/testing/user-manager';
import type { UserManager } from '@muster/systemd/testing/user-manager';
import { startEtcd } from '../../registry/src/testing/etcd.ts';
import type { TestEtcd } from '../../registry/src/testing/etcd.ts';
import { until } from '../../registry/src/testing/fixture.ts';
import { loadConfig } from '../../host/src/config/config.ts';
import { detectMachineInfo } from '../../host/src/machine/facts.ts';
import { createClock } from '../../host/src/runtime/clock.ts';
import { trustConfiguredEtcd } from '../../membership/src/setup/accept-store.ts';
import { createLog } from '../../telemetry/src/log.ts';
import { TestDaemon } from './testing/test-daemon.ts';

jest.setTimeout(120_000);

const sleeper = '[Service]\nExecStart=/bin/sleep infinity\n';

function suite(): void {
  let manager: UserManager;
  let etcd: TestEtcd;
  let daemon: TestDaemon;
  let client: ApiClient;
  let directory: string;
  let launch: (...args: string[]) => Promise<void>;

  beforeAll(async () => {
    [manager, etcd] = await Promise.all([startUserManager(), startEtcd({ listen: 'tcp' })]);
    directory = mkdtempSync(join(manager.scratch, 'd-'));
    launch = async (...args) => {
      daemon = new TestDaemon({ directory, env: manager.env, args });
      daemon.configure(`etcd: { endpoints: ["${etcd.endpoint}"] }\nagent: { manager: user }`);
      await daemon.start();
      client = createApiClient({ endpoint: `unix:${daemon.socket}` });
    };
    await launch();
  });
  afterAll(async () => {
    await daemon.stop();
    await etcd.stop();
    await manager.stop();
  });

  const startUnit = async (name: string): Promise<void> => {
    await client.writeUnits([{ name, file: sleeper, desiredState: 'launched' }]);
    await until(`${name} to be active`, () => mainPid(name) !== '0');
  };
  /** Returns the main pid of a unit from systemd; 0 if it does not run. */
  const mainPid = (unit: string): string => {
    const args = ['--user', 'show', '--property=MainPID', '--value', unit];
    return execFileSync('systemctl', args, { env: manager.env, encoding: 'utf8' }).trim();
  };

  test('a unit started after the backup runs on until the restored etcd is accepted', async () => {
    await startUnit('old.service');
    await etcd.backup();
    await startUnit('new.service');
    const pids = { old: mainPid('old.service'), new: mainPid('new.service') };
    const now = () => ({ old: mainPid('old.service'), new: mainPid('new.service') });
    await etcd.kill();
    await etcd.restore();
    await etcd.start();
    const distrusts = 'etcd is not trusted; nothing is touched';
    await daemon.says(({ msg }) => msg === distrusts);
    await daemon.stop();
    await launch();
    await daemon.says(({ msg }) => msg === distrusts);
    // musterd checks the store again every 5 s.
    const looked = () => daemon.get('/metrics').then(reads);
    const before = await looked();
    await until('it to have looked at the store again', async () => (await looked()) > before);
    expect(now()).toEqual(pids);

    await daemon.stop();
    await launch('--accept-store');
    await until('what the store does not know of to be stopped', () => now().new === '0');
    await daemon.stop();
    await launch();
    await daemon.says(({ msg }) => /registered this machine|took over the lease/.test(msg));
    expect(now()).toEqual({ old: pids.old, new: '0' });
  });

  /** Does what `musterctl accept` has musterd do, and returns what it says and asks. */
  const accept = async ({ agrees = true } = {}): Promise<string> => {
    await until('musterd to distrust the store', () =>
      client.restore().then(
        () => false,
        (error: Error) => error.message.includes('run "musterctl accept"'),
      ),
    );
    const flags = { dev: false, user: false, state: null, acceptStore: false };
    const input = { flags: { ...flags, config: join(directory, 'musterd.yaml') }, home: directory };
    const lines: string[] = [];
    const setup = {
      config: (await loadConfig({ ...input, env: manager.env })).config,
      facts: await detectMachineInfo(null),
      membership: null,
      clock: createClock(),
      log: createLog('error', { write: () => undefined }),
      step: () => undefined,
      note: () => undefined,
      say: (line: string) => void lines.push(line),
      ask: async (line: string) => void lines.push(line),
    };
    const request = { verb: 'accept', isDryRun: !agrees } as const;
    await trustConfiguredEtcd(setup, request, (verb) =>
      verb === 'stop' ? daemon.stop() : launch(),
    );
    return lines.join('\n');
  };
  const untilKept = (...units: string[]): Promise<boolean> =>
    until(`${units.join()} to be kept`, async () => {
      const { copies } = await client.restore();
      return copies.map(({ unit }) => unit).join() === units.join();
    });

  test('musterctl accept keeps such a unit, and its saved file takes it over', async () => {
    await etcd.backup();
    await startUnit('new.service');
    const pids = ['old.service', 'new.service'].map(mainPid);
    await etcd.kill();
    await etcd.restore();
    await etcd.start();
    const said = await accept();
    expect(said).toMatch(
      /it was restored.*\n {2}new.service will be unmanaged.*\nGo on with the restored/,
    );
    await untilKept('new.service');
    const { files } = await client.keptFiles((await detectMachineInfo(null)).id);
    const file = files.find(({ unit }) => unit === 'new.service')?.text ?? '';
    await client.writeUnits([{ name: 'new.service', file, desiredState: 'launched' }]);
    await untilKept();
    expect(['old.service', 'new.service'].map(mainPid)).toEqual(pids);
  });

  test('it tells an empty store from that of another cluster, and keeps the units in both', async () => {
    const pids = ['old.service', 'new.service'].map(mainPid);
    const etcdctl = (...args: string[]): string =>
      execFileSync('etcdctl', ['--endpoints', etcd.endpoint, ...args], {
        env: { ...process.env, ETCDCTL_API: '3' },
        encoding: 'utf8',
      });
    // The second time, the store is accepted at the same revision as the first time.
    for (const _ of ['first', 'second']) {
      await etcd.kill();
      await etcd.wipe();
      await etcd.start();
      expect(await accept({ agrees: false })).toContain('etcd is EMPTY');
      expect(etcdctl('get', '--prefix', '/muster/')).toBe('');
      expect(await accept()).toContain('Begin a new cluster');
      await untilKept('new.service', 'old.service');
      for (const name of ['old.service', 'new.service']) await startUnit(name);
      await untilKept();
    }
    etcdctl('put', '/muster/cluster', '{"id":"other","format":1}');
    expect(await accept()).toContain('ANOTHER cluster, other.');
    expect(['old.service', 'new.service'].map(mainPid)).toEqual(pids);
  });
}

/** Returns the number of successful reads of etcd from the metrics. */
function reads(page: string): number {
  return Number(
    /^muster_registry_requests_total\{operation="read",result="ok"\} (\d+)/m.exec(page)?.[1],
  );
}

const reason = noUserManagerReason();
if (reason === null)
  describe('etcd is restored from a backup', () => {
    suite();
  });
// oxlint-disable-next-line jest/no-disabled-tests -- it says what this machine lacks
else test.skip(`restored-store.int.test.ts: left out, because ${reason}`, () => undefined);
