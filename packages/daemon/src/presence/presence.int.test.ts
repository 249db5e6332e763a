// needs: etcd
import { mkdtempSync, readdirSync, readFileSync } from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';
import { createApiClient } from '@muster/client/client';
import { MemoryIdentityStore, MemoryLeaseStore } from '@muster/registry/fake-registry';
import { openRegistry } from '@muster/registry/registry';
import type { Registry } from '@muster/registry/registry';
import { noUserManagerReason, startUserManager } from '@muster/systemd/testing/user-manager';
import type { UserManager } from '@muster/systemd/testing/user-manager';
import { startEtcd } from '../../../registry/src/testing/etcd.ts';
import type { TestEtcd } from '../../../registry/src/testing/etcd.ts';
import { createClock } from '../../../host/src/runtime/clock.ts';
import { createLog } from '../../../telemetry/src/log.ts';
import { TestDaemon } from '../testing/test-daemon.ts';

jest.setTimeout(60_000);

const machineId = readFileSync('/etc/machine-id', 'utf8').trim();
const ttlSeconds = 4;

function suite(): void {
  let manager: UserManager;
  let etcd: TestEtcd;
  let directory: string;
  let prefix: string;
  let daemon: TestDaemon;
  /** The registry as another machine sees it. */
  let watcher: Registry;
  const open: Registry[] = [];

  beforeAll(async () => {
    [manager, etcd] = await Promise.all([startUserManager(), startEtcd()]);
  });
  afterAll(async () => {
    await etcd.stop();
    await manager.stop();
  });

  beforeEach(() => {
    directory = mkdtempSync(join(manager.scratch, 'm-'));
    prefix = `/${directory.split('/').at(-1)}`;
    daemon = new TestDaemon({ directory, env: manager.env, args: ['--user'] });
    watcher = registryOf('f'.repeat(32));
  });
  afterEach(async () => {
    await daemon.stop();
    await Promise.all(open.splice(0).map((registry) => registry.close()));
  });

  function registryOf(id: string): Registry {
    const registry = openRegistry({
      endpoints: [etcd.endpoint],
      prefix,
      machineId: id,
      clock: createClock(),
      log: createLog('error'),
      knownStore: new MemoryIdentityStore(),
    });
    open.push(registry);
    return registry;
  }

  const configure = (more = ''): void =>
    daemon.configure(
      `etcd: { endpoints: ["${etcd.endpoint}"], prefix: ${prefix} }\nmachine: { ttl: ${ttlSeconds}s }\n${more}`,
    );

  async function until<T>(what: string, look: () => Promise<T | null | false>): Promise<T> {
    const end = performance.now() + 20_000;
    let seen: unknown = null;
    for (;;) {
      const found = await look().catch((error: unknown) => void (seen = error));
      if (found !== null && found !== false && found !== undefined) return found;
      if (performance.now() > end) throw new Error(`waited 20 s until ${what}: ${String(seen)}`);
      await new Promise((done) => setTimeout(done, 50));
    }
  }

  const client = () => createApiClient({ endpoint: `unix:${daemon.socket}` });
  const checkpoints = (): string[] => readdirSync(join(directory, 'run/units'));
  const present = () => watcher.units.machine(machineId);

  /** Sends a GET request. Rejects if no server listens. */
  function ask(path: string): Promise<{ status: number; text: string }> {
    return new Promise((done, fail) => {
      const asked = request({ socketPath: daemon.socket, path, agent: false }, (answer) => {
        let text = '';
        answer.setEncoding('utf8').on('data', (piece: string) => (text += piece));
        answer.on('end', () => done({ status: answer.statusCode ?? 0, text })).on('error', fail);
      });
      asked.on('error', fail).end();
    });
  }

  test('while another machine has the same id, the API returns 503 with the reason [nightly]', async () => {
    const other = registryOf(machineId);
    const facts = {
      id: machineId,
      bootId: 'of the other',
      hostname: 'original',
      address: '10.0.0.9',
      apiUrl: null,
      metadata: {},
      capacity: { cpus: 1, memoryBytes: 1 },
      version: '0',
    };
    await other.presence.register(facts, { ttlSeconds, leaseStore: new MemoryLeaseStore() });
    configure();
    await daemon.start();
    await until('it is refused', async () => (await ask('/v1/machines')).status === 503);
    // This is longer than the interval between two attempts to register.
    const end = performance.now() + 13_000;
    while (performance.now() < end) {
      const { status, text } = await ask('/v1/machines');
      expect({ status, text }).toEqual({ status: 503, text: expect.stringContaining('original') });
      await new Promise((done) => setTimeout(done, 50));
    }
    expect(await ask('/fleet/v1/units')).toMatchObject({ status: 503 });
    expect(JSON.parse((await ask('/v1/version')).text).standing).toContain('refused: ');
    expect((await present())?.hostname).toBe('original');

    // After a restart the API refuses from the beginning.
    await daemon.stop();
    daemon.launch();
    await until('it listens', async () => (await ask('/v1/machines')).status === 503);

    await other.close();
    await until('it is taken', async () => (await ask('/v1/machines')).status === 200);
    expect((await present())?.hostname).not.toBe('original');
    expect(readdirSync(join(directory, 'run'))).not.toContain('refused.json');
  });

  test('if agent.enabled is false at the start, the units of the last run leave first', async () => {
    configure();
    await daemon.start();
    const file = '[Service]\nExecStart=/bin/sleep infinity\n';
    const names = ['a.service', 'b.service'];
    await client().writeUnits(
      names.map((name) => ({ name, file, desiredState: 'launched' as const })),
    );
    const activeOf = async (state: string): Promise<boolean> =>
      (await client().states()).filter(({ activeState }) => activeState === state).length === 2;
    await until('they are up', () => activeOf('active'));
    expect(checkpoints()).toHaveLength(2);
    daemon.signal('SIGKILL');
    await daemon.exit();

    configure('agent: { enabled: false }');
    await daemon.start();
    // There is no other machine, so the units are stopped and wait for one.
    await until('they have left', async () => checkpoints().length === 0);
    await until('its record is gone', async () => (await present()) === null);
    const { pending } = JSON.parse((await ask('/v1/states')).text);
    expect(pending).toMatchObject(names.map((unit) => ({ unit, reason: expect.any(String) })));
    await daemon.stop();
    daemon.lines.splice(0);
    await daemon.start();
    expect(await present()).toBeNull();
  });

  test('a reload with agent.enabled: false removes the units, and true needs a restart', async () => {
    configure();
    await daemon.start();
    const file = '[Service]\nExecStart=/bin/sleep infinity\n';
    await client().writeUnits([{ name: 'c.service', file, desiredState: 'launched' }]);
    await until('it is up', async () => checkpoints().length === 1);
    configure('agent: { enabled: false }');
    expect(await daemon.reload()).toMatchObject([{ level: 'info', changed: ['agent.enabled'] }]);
    await until('it has left', async () => checkpoints().length === 0);
    await until('the record is gone', async () => (await present()) === null);
    configure();
    expect(await daemon.reload()).toMatchObject([
      { level: 'warn', key: 'agent.enabled' },
      { level: 'info', changed: [] },
    ]);
  });
}

const reason = noUserManagerReason();
if (reason === null)
  describe('joining and leaving a cluster', () => {
    suite();
  });
// oxlint-disable-next-line jest/no-disabled-tests -- it says what this machine lacks
else test.skip(`membership.int.test.ts: left out, because ${reason}`, () => undefined);
