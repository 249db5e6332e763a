import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { createLog } from './log.ts';
import { OutageLog } from './outage-log.ts';

test('an outage is logged once and so is its end, despite short interruptions', async () => {
  const clock = new VirtualClock();
  const lines: string[] = [];
  const log = createLog('info', { write: (line) => void lines.push(line) });
  const outage = new OutageLog({ code: 'store-unavailable', name: 'etcd', clock, log });
  const err = new StoreUnavailableError('no answer');
  outage.ended();
  for (let i = 0; i < 5; i += 1) {
    outage.began(err);
    outage.began(err);
    await clock.advance(10_000);
    outage.ended();
    // Calls that began during the outage fail a little later.
    log.warn({ err }, 'a part of musterd tries again');
    await clock.advance(1_000);
  }
  await clock.advance(10_000);
  log.warn({ err }, 'something else');
  outage.began(err);
  outage.close();
  expect(lines.map((line): unknown => JSON.parse(line))).toMatchObject([
    { level: 'warn', msg: 'etcd does not answer; units are left as they are' },
    { level: 'info', msg: 'etcd answers again', seconds: 54 },
    { msg: 'something else' },
    { level: 'warn', msg: 'etcd does not answer; units are left as they are' },
  ]);
});
