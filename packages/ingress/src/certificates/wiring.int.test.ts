// needs: etcd
import { X509Certificate } from 'node:crypto';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { MemoryIdentityStore } from '@muster/registry/fake-registry';
import { openRegistry } from '@muster/registry/registry';
import { startEtcd } from '@muster/registry/testing/etcd';
import { noUserManagerReason, startUserManager } from '@muster/systemd/testing/user-manager';
import { hashOf, recordingLog } from '../../../registry/src/testing/fixture.ts';
import { createClock } from '../../../host/src/runtime/clock.ts';
import { TestDaemon } from '../../../daemon/src/testing/test-daemon.ts';

/** No machine matches, so nothing runs. */
const head = '[Service]\nExecStart=/bin/true\n\n[X-Fleet]\nMachineMetadata=zone=none\n';
const writes = Object.entries({
  'proxy.service': `${head}Global=true\nPorts=80 443\nProxy=haproxy\n`,
  'web.service': `${head}Ports=auto\nRoute=shop.test\n`,
}).map(([name, file], i) => {
  const set = { file, hash: hashOf(String(i)), restarts: 0, origin: { by: 'test' } };
  return { name, expect: 0, set: { ...set, desiredState: 'launched' as const } };
});

function suite(): void {
  test("issues a certificate with an operator's etcd, and logs no key", async () => {
    const [manager, etcd] = await Promise.all([startUserManager(), startEtcd()]);
    const directory = mkdtempSync(join(manager.scratch, 'd-'));
    const daemon = new TestDaemon({ directory, env: manager.env });
    daemon.configure(`etcd: { endpoints: ["${etcd.endpoint}"] }\nagent: { manager: user }`);
    const parts = {
      clock: createClock(),
      log: recordingLog(),
      knownStore: new MemoryIdentityStore(),
    };
    const registry = openRegistry({
      ...parts,
      endpoints: [etcd.endpoint],
      prefix: '/muster',
      machineId: 'test',
    });
    try {
      await daemon.start();
      await registry.units.write(writes);
      await daemon.says(({ msg }) => msg === 'stored a certificate');
      const stored = await registry.units.credentials.read('route-acme.shop.test');
      const ca = new X509Certificate((await registry.units.routeCaCertificate()) ?? '');
      expect(new X509Certificate(stored?.value ?? '').verify(ca.publicKey)).toBe(true);
      expect(JSON.stringify(daemon.lines)).not.toContain('PRIVATE KEY');
    } finally {
      await Promise.all([daemon.stop(), registry.close()]);
      await Promise.all([etcd.stop(), manager.stop()]);
    }
  }, 60_000);
}

const reason = noUserManagerReason();
if (reason === null)
  describe('a running musterd', () => {
    suite();
  });
// oxlint-disable-next-line jest/no-disabled-tests -- it says what this machine lacks
else test.skip(`wiring.int.test.ts: left out, because ${reason}`, () => undefined);
