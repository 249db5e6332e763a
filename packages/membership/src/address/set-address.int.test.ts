// needs: packaged-etcd
import { join } from 'node:path';
import { loadConfig } from '../../../host/src/config/config.ts';
import { detectMachineInfo } from '../../../host/src/machine/facts.ts';
import { stepDownMarkerFile } from '../../../servers/src/notices/notice-files.ts';
import { signRestoreNotice } from '../../../servers/src/notices/signed-notice.ts';
import { createClock } from '../../../host/src/runtime/clock.ts';
import { createLog } from '../../../telemetry/src/log.ts';
import { LoopbackMembers } from '../../../servers/src/testing/loopback-members.ts';
import { noticeNumber } from '../../../servers/src/testing/machine-answers.ts';
import { setAddress } from './set-address.ts';

function unexpected(text: string): never {
  throw new Error(`set-address has gone on: ${text}`);
}

test('a server that has stepped down is sent to join, before any step', async () => {
  const cluster = await LoopbackMembers.open();
  try {
    const { state } = await cluster.add('server');
    const notice = noticeNumber(1);
    const signed = signRestoreNotice(notice, cluster.authorities.api.key);
    await stepDownMarkerFile(state).save({ ...notice, signed });
    const file = join(state, '../musterd.yaml');
    const flags = { config: file, dev: false, user: false, state, acceptStore: false };
    const { config } = await loadConfig({ flags, env: {}, home: state });
    const setup = {
      config,
      facts: await detectMachineInfo(null),
      membership: config.membership ?? null,
      clock: createClock(),
      log: createLog('error', { write: () => undefined }),
      step: unexpected,
      say: unexpected,
      note: unexpected,
      ask: unexpected,
    };
    await expect(setAddress(setup, { verb: 'set-address' })).rejects.toThrow(
      'run "musterctl join 10.0.9.1" here',
    );
  } finally {
    await cluster.close();
  }
}, 60_000);
