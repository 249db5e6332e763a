// needs: etcd
import { once } from 'node:events';
import { mkdtempSync, readFileSync } from 'node:fs';
import { request } from 'node:http';
import type { IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { startUserManager, noUserManagerReason } from '@muster/systemd/testing/user-manager';
import type { UserManager } from '@muster/systemd/testing/user-manager';
import { EtcdStore } from '../../registry/src/etcd/etcd-store.ts';
import { startEtcd } from '../../registry/src/testing/etcd.ts';
import type { TestEtcd } from '../../registry/src/testing/etcd.ts';
import { TestDaemon } from './testing/test-daemon.ts';

jest.setTimeout(60_000);

const machineId = readFileSync('/etc/machine-id', 'utf8').trim();

/** The settings that fleet.conf and muster have in common, as a file and as variables. */
const inFile = (endpoint: string): string => `
etcd: { endpoints: ["${endpoint}"], prefix: /in/file }
machine: { address: 10.1.2.3, metadata: { region: eu, disk: ssd }, ttl: 30s }
agent: { manager: user }
scheduler: { enabled: false }
api: { tokenlimit: 2 }`;
const inEnvironment = (endpoint: string): Readonly<Record<string, string>> => ({
  MUSTER_ETCD_ENDPOINTS: endpoint,
  MUSTER_ETCD_PREFIX: '/in/environment',
  MUSTER_MACHINE_ADDRESS: '10.1.2.3',
  MUSTER_MACHINE_METADATA: 'region=eu,disk=ssd',
  MUSTER_MACHINE_TTL: '30s',
  MUSTER_AGENT_MANAGER: 'user',
  MUSTER_SCHEDULER_ENABLED: 'false',
  MUSTER_API_TOKENLIMIT: '2',
});

function suite(): void {
  let manager: UserManager;
  let etcd: TestEtcd;
  let store: EtcdStore;
  let daemon: TestDaemon;

  beforeAll(async () => {
    [manager, etcd] = await Promise.all([startUserManager(), startEtcd()]);
    store = new EtcdStore({ endpoints: [etcd.endpoint] });
  });
  afterEach(() => daemon.stop());
  afterAll(async () => {
    await store.close();
    await etcd.stop();
    await manager.stop();
  });

  async function put(name: string): Promise<void> {
    const asked = request({
      socketPath: daemon.socket,
      method: 'PUT',
      path: `/fleet/v1/units/${name}`,
      headers: { 'content-type': 'application/json' },
      agent: false,
    });
    const options = [{ section: 'Service', name: 'ExecStart', value: '/bin/true' }];
    const answer = once(asked.end(JSON.stringify({ name, options })), 'response');
    const [response]: IncomingMessage[] = await answer;
    expect(response?.resume().statusCode).toBe(201);
  }

  test.each([
    ['file', '/in/file'],
    ['environment', '/in/environment'],
  ])('the settings in the %s take effect', async (where, prefix) => {
    const directory = mkdtempSync(join(manager.scratch, 'd-'));
    const env = where === 'file' ? {} : inEnvironment(etcd.endpoint);
    daemon = new TestDaemon({ directory, env: { ...manager.env, ...env } });
    daemon.configure(where === 'file' ? inFile(etcd.endpoint) : '');
    await daemon.start();
    await daemon.says(({ msg }) => msg === 'registered this machine');

    // These are etcd.prefix, machine.address and machine.metadata. The lease shows machine.ttl.
    const range = { key: `${prefix}/machine/${machineId}`, end: null };
    const { gets } = await store.txn({ success: [{ type: 'get', range }] });
    const stored = gets[0]?.keys[0];
    expect(JSON.parse(stored?.value ?? 'null')).toMatchObject({
      address: '10.1.2.3',
      metadata: { region: 'eu', disk: 'ssd' },
    });
    const lease = await store.leaseLeft(stored?.lease ?? '');
    expect(lease?.grantedSeconds).toBe(30);
    expect(JSON.parse(await daemon.get('/fleet/v1/machines'))).toEqual({
      machines: [{ id: machineId, primaryIP: '10.1.2.3', metadata: { region: 'eu', disk: 'ssd' } }],
    });

    // For agent.manager: the systemd of this user has the only message bus here.
    let page = '';
    for (const end = performance.now() + 10_000; performance.now() < end;) {
      page = await daemon.get('/metrics');
      if (/^muster_systemd_connected 1$/m.test(page)) break;
    }
    expect(page).toMatch(/^muster_systemd_connected 1$/m);

    // For scheduler.enabled: no machine leads, although this one has no rival.
    expect(page).toMatch(/^muster_scheduler_elections_won_total 0$/m);
    expect(JSON.parse(await daemon.get('/v1/cluster'))).toMatchObject({ leader: null });

    // For api.tokenlimit.
    for (const name of ['a.service', 'b.service', 'c.service']) await put(name);
    const first: { units: unknown[]; nextPageToken: string } = JSON.parse(
      await daemon.get('/fleet/v1/units'),
    );
    expect(first.units).toHaveLength(2);
    const next = `/fleet/v1/units?nextPageToken=${encodeURIComponent(first.nextPageToken)}`;
    expect(JSON.parse(await daemon.get(next))).toMatchObject({ units: [{ name: 'c.service' }] });
  });

  test.each([
    ['8s', 3],
    ['16s', 5],
    ['10m', 10],
  ])('with machine.ttl of %s, the lease of the leader lasts %d s', async (ttl, seconds) => {
    const directory = mkdtempSync(join(manager.scratch, 'd-'));
    daemon = new TestDaemon({ directory, env: manager.env, args: ['--user'] });
    daemon.configure(
      `etcd: { endpoints: ["${etcd.endpoint}"], prefix: /${ttl} }\nmachine: { ttl: ${ttl} }`,
    );
    await daemon.start();
    await daemon.says(({ msg }) => msg === 'won leadership');
    const range = { key: `/${ttl}/leader`, end: null };
    const { gets } = await store.txn({ success: [{ type: 'get', range }] });
    const lease = await store.leaseLeft(gets[0]?.keys[0]?.lease ?? '');
    expect(lease?.grantedSeconds).toBe(seconds);
  });
}

const reason = noUserManagerReason();
if (reason === null)
  describe('the configuration of a running musterd', () => {
    suite();
  });
// oxlint-disable-next-line jest/no-disabled-tests -- it says what this machine lacks
else test.skip(`config-effect.int.test.ts: left out, because ${reason}`, () => undefined);
