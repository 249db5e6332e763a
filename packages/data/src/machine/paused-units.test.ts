import type { ProbeRequest, ProbeResult } from '@muster/core/interfaces/prober';
import { pauseAwareProber } from './paused-units.ts';

const request: ProbeRequest = {
  unit: 'db.service',
  text: '',
  probe: { type: 'container' },
  timeoutMs: 2000,
};
const failed: ProbeResult = {
  type: 'failed',
  fault: { code: 'timeout', question: 'GET /', answer: 'no answer' },
};

test.each([
  ['without a pause', null, 'failed'],
  ['after the end of a pause', 4_000, 'failed'],
  ['in a pause', 7_000, 'void'],
  ['that a pause interrupts', 11_000, 'void'],
  ['after the clock was set back', 60_000, 'failed'],
])('a failed probe from 10 s to 12 s, %s', async (_, pausedAt, type) => {
  let now = 10_000;
  const probe = async (): Promise<ProbeResult> => {
    now += request.timeoutMs;
    return failed;
  };
  const prober = pauseAwareProber({ probe }, { now: () => now }, () => pausedAt);
  expect((await prober.probe(request, new AbortController().signal)).type).toBe(type);
});
