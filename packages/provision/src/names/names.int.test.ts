// needs: etcd
import { chmodSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';
import { noUserManagerReason, startUserManager } from '@muster/systemd/testing/user-manager';
import type { UserManager } from '@muster/systemd/testing/user-manager';
import { startEtcd } from '../../../registry/src/testing/etcd.ts';
import type { TestEtcd } from '../../../registry/src/testing/etcd.ts';
import { TestDaemon } from '../../../daemon/src/testing/test-daemon.ts';

jest.setTimeout(60_000);

const local = '127.0.0.1 localhost\n';
const withName = /^127\.0\.0\.1 localhost\n192\.0\.2\.1 \S+ db\.muster machine\.muster\n$/;

async function until(read: () => string | Promise<string>, pattern: RegExp): Promise<void> {
  for (let i = 0; i < 300 && !pattern.test(await read()); i += 1)
    await new Promise((done) => setTimeout(done, 50));
  expect(await read()).toMatch(pattern);
}

function suite(): void {
  let manager: UserManager;
  let etcd: TestEtcd;
  let daemon: TestDaemon;
  let remover: TestDaemon;
  let directory: string;

  const read = (name: string): string => readFileSync(join(directory, name), 'utf8');
  const configure = (name: string): void =>
    daemon.configure(
      `etcd: { endpoints: ["${etcd.endpoint}"] }\nmachine: { address: 192.0.2.1, hosts: ${directory}/${name} }`,
    );

  beforeAll(async () => {
    [manager, etcd] = await Promise.all([startUserManager(), startEtcd()]);
    directory = mkdtempSync(join(manager.scratch, 'd-'));
    const env = { ...manager.env, MUSTER_MACHINE_HOSTS: '' };
    const options = { directory, env };
    daemon = new TestDaemon({ ...options, args: ['--user'] });
    remover = new TestDaemon({ ...options, args: ['--user', '--remove-names'] });
    writeFileSync(join(directory, 'locked'), local, { mode: 0o444 });
    writeFileSync(join(directory, 'open'), local);
    configure('locked');
    await daemon.start();
  });
  afterAll(async () => {
    await daemon.stop();
    await etcd.stop();
    await manager.stop();
  });

  test('a file that cannot be written shows in the status and in a metric', async () => {
    const file = '[Service]\nExecStart=/bin/sleep infinity\n[X-Fleet]\nPorts=5432\n';
    const headers = { 'content-type': 'application/json' };
    const put = { socketPath: daemon.socket, method: 'PUT', path: '/v1/units/db.service', headers };
    request({ ...put, agent: false }).end(JSON.stringify({ file, desiredState: 'launched' }));
    await until(() => daemon.get('/v1/cluster'), /cannot write \S+locked: it is read-only/);
    expect(await daemon.get('/metrics')).toContain('\nmuster_hosts_file_problem 1\n');
  });

  test('a reload with another machine.hosts solves it', async () => {
    configure('open');
    await daemon.reload();
    await until(() => read('open'), withName);
    await until(() => daemon.get('/v1/cluster'), /^(?!.*hostsProblems)/s);
    expect(await daemon.get('/metrics')).toContain('\nmuster_hosts_file_problem 0\n');
  });

  test('the names outlive musterd, until --remove-names takes them out', async () => {
    await daemon.stop();
    chmodSync(join(directory, 'open'), 0o444);
    remover.launch();
    expect([await remover.exit(), read('open')]).toEqual([1, expect.stringMatching(withName)]);
    chmodSync(join(directory, 'open'), 0o644);
    remover.launch();
    expect([await remover.exit(), read('open')]).toEqual([0, local]);
  });
}

const reason = noUserManagerReason();
if (reason === null)
  describe('the names of a real musterd', () => {
    suite();
  });
// oxlint-disable-next-line jest/no-disabled-tests -- it says what this machine lacks
else test.skip(`names.int.test.ts: left out, because ${reason}`, () => undefined);
