// needs: etcd
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { startUserManager, noUserManagerReason } from '@muster/systemd/testing/user-manager';
import type { UserManager } from '@muster/systemd/testing/user-manager';
import { startEtcd } from '../../registry/src/testing/etcd.ts';
import type { TestEtcd } from '../../registry/src/testing/etcd.ts';
import { TestDaemon } from './testing/test-daemon.ts';

jest.setTimeout(60_000);

function suite(): void {
  let manager: UserManager;
  let etcd: TestEtcd;
  let daemon: TestDaemon;

  beforeAll(async () => {
    [manager, etcd] = await Promise.all([startUserManager(), startEtcd()]);
    const directory = mkdtempSync(join(manager.scratch, 'd-'));
    daemon = new TestDaemon({ directory, env: manager.env });
    daemon.configure(`etcd: { endpoints: ["${etcd.endpoint}"] }\nagent: { manager: user }`);
  });
  afterAll(async () => {
    etcd.signal('SIGCONT');
    await daemon.stop();
    await etcd.stop();
    await manager.stop();
  });

  test('musterd stops in time although etcd hangs', async () => {
    await daemon.start();
    await daemon.says(({ msg }) => msg === 'leading: placing units');
    await daemon.says(({ msg }) => msg === 'registered this machine');
    etcd.signal('SIGSTOP');
    daemon.signal('SIGTERM');
    await daemon.says(({ msg }) => msg === 'stopping');
    await daemon.says(({ msg }) => msg.endsWith('musterd exits without a graceful stop'));
    expect(await daemon.exit()).toBe(0);
  });
}

const reason = noUserManagerReason();
if (reason === null)
  describe('an etcd that hangs', () => {
    suite();
  });
// oxlint-disable-next-line jest/no-disabled-tests -- it says what this machine lacks
else test.skip(`hung-store.int.test.ts: left out, because ${reason}`, () => undefined);
