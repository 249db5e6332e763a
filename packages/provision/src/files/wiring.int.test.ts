// needs: etcd
import { createHash } from 'node:crypto';
import { mkdtempSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createApiClient } from '@muster/client/client';
import { makeManifest } from '@muster/core/files/manifest';
import { buildSelection } from '@muster/core/files/selection';
import { gzipFileStream } from '@muster/files/stream/pack';
import { noUserManagerReason, startUserManager } from '@muster/systemd/testing/user-manager';
import { startEtcd } from '../../../registry/src/testing/etcd.ts';
import { until } from '../../../registry/src/testing/fixture.ts';
import { TestDaemon } from '../../../daemon/src/testing/test-daemon.ts';

const content = Buffer.from('workers: 2\n');
const sha256 = createHash('sha256').update(content).digest('hex');
const file = { type: 'file', path: '', size: content.length, sha256, isExecutable: false } as const;
const manifest = makeManifest([file]);

function suite(): void {
  test('musterd stores and announces a bundle, if the reserve of the last reload leaves room', async () => {
    const [manager, etcd] = await Promise.all([startUserManager(), startEtcd()]);
    const directory = mkdtempSync(join(manager.scratch, 'd-'));
    const daemon = new TestDaemon({ directory, env: manager.env });
    const reserve = (disk: string): void =>
      daemon.configure(`
etcd: { endpoints: ["${etcd.endpoint}"] }
agent: { manager: user }
machine: { reserve: { disk: "${disk}" } }`);
    const client = createApiClient({ endpoint: `unix:${daemon.socket}` });
    const selection = buildSelection(manifest, () => true);
    const upload = () =>
      client.putBundle(manifest, { selection, chunks: gzipFileStream([file], () => [content]) });
    try {
      reserve('100%');
      await daemon.start();
      await expect(upload()).rejects.toMatchObject({ code: 'files-no-space' });
      reserve('0%');
      await daemon.reload();
      expect(await upload()).toMatchObject({ machines: 1 });
      const path = join(directory, 'state/files/trees', manifest.digest, 'tree');
      expect(readFileSync(path)).toEqual(content);
      await until('the size of the store', async () =>
        /^muster_files_stored_bytes 11$/m.test(await daemon.get('/metrics')),
      );
    } finally {
      await daemon.stop();
      await Promise.all([etcd.stop(), manager.stop()]);
    }
  }, 60_000);
}

const reason = noUserManagerReason();
if (reason === null)
  describe('the store of a running musterd', () => {
    suite();
  });
// oxlint-disable-next-line jest/no-disabled-tests -- it says what this machine lacks
else test.skip(`wiring.int.test.ts: left out, because ${reason}`, () => undefined);
