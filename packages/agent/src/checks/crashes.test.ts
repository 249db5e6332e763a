import type { InvocationNote } from '@muster/core/interfaces/local-state';
import type { InvocationTimes } from '@muster/core/interfaces/systemd';
import { detectCrashes } from './crashes.ts';
import type { ServiceObservation } from './crashes.ts';

const unit = { name: 'a.service', loadState: 'loaded', job: null };
const running = { ...unit, activeState: 'active', subState: 'running' };
const failed = { ...unit, activeState: 'failed', subState: 'failed' };
const badRun = { invocationId: 'b', result: 'timeout', exit: null };
const seen: InvocationNote = { active: { invocationId: 'a', since: 1_000 } };

/** Looks at 20 s. An earlier run was active from 1 s to 4 s, and the last one began at 5 s. */
function crashes(
  note: InvocationNote,
  look: Partial<ServiceObservation>,
  times: Partial<InvocationTimes> = {},
) {
  const all = { restarts: 0, mainStartedAt: 5_000, activeAt: 1_000, activeUntil: 4_000, ...times };
  const usual = { loaded: failed, run: badRun, failedStart: null, requestedAt: null, now: 20_000 };
  return detectCrashes(note, { ...usual, ...look }, { times: all, mayEndQuietly: false });
}

test('a failed start was never up, although systemd has the times of an earlier run', () => {
  expect(crashes({}, {})).toEqual([
    { invocationId: 'b', result: 'timeout', ranMs: 15_000, upMs: 0 },
  ]);
});

test('an end counts once, and not for a start that was requested after its run began', () => {
  expect(crashes({ ended: 'b' }, {})).toEqual([]);
  expect(crashes({}, { requestedAt: 19_000 })).toEqual([]);
});

test('another run means a crash only if systemd has restarted the service by itself', () => {
  const look = { loaded: running, run: { ...badRun, result: 'success' } };
  expect(crashes(seen, look)).toEqual([]);
  expect(crashes(seen, look, { restarts: 1 })).toMatchObject([{ invocationId: 'a', upMs: 3_000 }]);
});

test('a crash and the failed start after it are both found', () => {
  expect(crashes(seen, {}, { restarts: 1 })).toMatchObject([{ upMs: 3_000 }, { upMs: 0 }]);
});

test.each([1_000, 5_000])(
  'a run keeps its length if the times are of the next one (%d)',
  (activeAt) => {
    const look = { run: { ...badRun, invocationId: 'a' } };
    expect(crashes(seen, look, { restarts: 1, activeAt })).toMatchObject([
      { ranMs: 3_000, upMs: 3_000 },
    ]);
  },
);
