// needs: etcd
// suite: nightly
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { startUserManager, noUserManagerReason } from '@muster/systemd/testing/user-manager';
import type { UserManager } from '@muster/systemd/testing/user-manager';
import { startEtcd } from '../../registry/src/testing/etcd.ts';
import type { TestEtcd } from '../../registry/src/testing/etcd.ts';
import { TestDaemon } from './testing/test-daemon.ts';

jest.setTimeout(90_000);

function suite(): void {
  let manager: UserManager;
  let etcd: TestEtcd;
  let daemon: TestDaemon;

  beforeAll(async () => {
    [manager, etcd] = await Promise.all([startUserManager(), startEtcd()]);
    const directory = mkdtempSync(join(manager.scratch, 'd-'));
    daemon = new TestDaemon({ directory, env: manager.env });
    daemon.configure(`etcd: { endpoints: ["${etcd.endpoint}"] }\nagent: { manager: user }`);
    await daemon.start();
    await daemon.says(({ msg }) => msg === 'leading: placing units');
    await daemon.says(({ msg }) => msg === 'registered this machine');
  });
  afterAll(async () => {
    await daemon.stop();
    await etcd.stop();
    await manager.stop();
  });

  /** Returns the lines about errors, beginning with a line number. */
  const errorsSince = (from: number) => daemon.lines.slice(from).filter(({ err }) => err != null);

  test('an outage of etcd is logged as one short line, and its end as another', async () => {
    const from = daemon.lines.length;
    await etcd.kill();
    await daemon.says(({ msg }) => msg === 'leadership ended', from);
    // A client sends a request during the outage.
    await daemon.get('/v1/units/a.service');
    await etcd.start();
    await daemon.says(({ msg }) => msg === 'etcd answers again', from);
    await daemon.says(({ msg }) => msg === 'leading: placing units', from);
    const errors = errorsSince(from);
    expect(errors).toEqual([
      {
        level: 'warn',
        time: expect.any(String),
        err: { code: 'store-unavailable', message: expect.stringContaining(etcd.endpoint) },
        msg: 'etcd does not answer; units are left as they are',
      },
    ]);
    expect(JSON.stringify(errors[0]).length).toBeLessThan(500);
  });

  test('so is an outage of the message bus', async () => {
    const from = daemon.lines.length;
    process.kill(manager.busPid(), 'SIGKILL');
    const name = 'the message bus of systemd';
    await daemon.says(({ msg }) => msg === `${name} answers again`, from);
    expect(errorsSince(from)).toEqual([
      {
        level: 'warn',
        time: expect.any(String),
        err: { code: 'systemd-unavailable', message: expect.any(String) },
        msg: `${name} does not answer; units are left as they are`,
      },
    ]);
  });
}

const reason = noUserManagerReason();
if (reason === null)
  describe('the log during an outage', () => {
    suite();
  });
// oxlint-disable-next-line jest/no-disabled-tests -- it says what this machine lacks
else test.skip(`outage-log.int.test.ts: left out, because ${reason}`, () => undefined);
