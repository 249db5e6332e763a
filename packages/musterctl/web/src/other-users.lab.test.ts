import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { MadeUpCluster } from '../../../api/src/testing/made-up-cluster.ts';
import { startWeb } from './testing/web-process.ts';

/* This needs no machines, but root, as the lab does. */

async function statusAs(uid: number, link: string): Promise<string> {
  const script = String.raw`exec 3<>/dev/tcp/127.0.0.1/$0
    printf 'GET / HTTP/1.0\r\nHost: 127.0.0.1:%s\r\n\r\n' $0 >&3
    read -r _ status _ <&3; echo $status`;
  const { stdout } = await promisify(execFile)('/bin/bash', ['-c', script, new URL(link).port], {
    uid,
    cwd: '/',
    env: {},
  });
  return stdout.trim();
}

test('other users of the computer are refused, except the one who called sudo', async () => {
  const cluster = await MadeUpCluster.open(1, 0);
  const web = await startWeb(cluster.endpoint, [], { SUDO_UID: '61001' });
  try {
    expect(await Promise.all([0, 61_001, 61_002].map((uid) => statusAs(uid, web.link)))).toEqual([
      '200',
      '200',
      '403',
    ]);
  } finally {
    await web.stop();
    await cluster.api.close();
  }
});
