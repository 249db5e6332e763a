import { readInvocationResult, wasStartLimitHit } from './unit-run.ts';
import type { ServiceExitProperties } from './unit-run.ts';

/** The service failed for the sixth time. 100 ms later systemd refused to start it again. */
const refused: ServiceExitProperties = {
  ActiveState: 'failed',
  ExecMainCode: 1,
  ExecMainStatus: 1,
  ExecMainExitTimestampMonotonic: 1_000_000,
  NRestarts: 5,
  RestartUSec: 100_000,
  StartLimitBurst: 5,
  InactiveEnterTimestampMonotonic: 1_100_500,
};

test.each<[what: string, end: Partial<ServiceExitProperties>, expected: boolean]>([
  ['refused after the delay', {}, true],
  [
    'the delay began before the end was noted',
    { InactiveEnterTimestampMonotonic: 1_090_000 },
    true,
  ],
  ['it failed when its process ended', { InactiveEnterTimestampMonotonic: 1_000_300 }, false],
  ['it was not restarted that often', { NRestarts: 4 }, false],
  ['there is no limit', { StartLimitBurst: 0 }, false],
  ['it waits for its next start', { ActiveState: 'activating' }, false],
])('start limit: %s', (_, end, expected) => {
  expect(wasStartLimitHit({ ...refused, ...end })).toBe(expected);
});

test('an infinite restart delay does not count as the start limit', async () => {
  const said: Readonly<Record<string, unknown>> = {
    ...refused,
    Result: 'exit-code',
    ExecStartPre: [],
    ExecStartPost: [],
    InvocationID: Buffer.alloc(0),
    // The connection converts `infinity` to null.
    RestartUSec: null,
  };
  const run = await readInvocationResult('a.service', async (_, property) => said[property]);
  expect(run).toMatchObject({ result: 'exit-code' });
});
