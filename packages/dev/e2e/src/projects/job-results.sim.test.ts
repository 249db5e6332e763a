import { findClusterProblems } from '@muster/control/problems/find-problems';
import { clusterProblemsOf } from '@muster/control/problems/problems';
import type { TimerJobRun } from '@muster/core/model/timer';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { ProjectCluster, service } from './project-cluster.ts';

const job = 'job.service';
const minuteMs = 60_000;
const oneshot = (more = '', program = '/bin/sleep 3') =>
  `[Service]\nType=oneshot\nExecStart=${program}\n${more}\n`;

let cluster: ProjectCluster;
/** The run that the timer shows. The fake systemd's timers never trigger by themselves. */
let run: TimerJobRun | undefined;

beforeEach(async () => {
  cluster = new ProjectCluster(1);
  run = undefined;
  Object.assign(systemd().timers, {
    read: async () => ({ job, last: run?.at, run }),
    wasJobRequested: () => true,
  });
  await cluster.start();
  await cluster.clock.advance(15_000);
});
afterEach(() => cluster.stop());

const systemd = () => cluster.machine(1).systemd;

async function problems(laterMs = 0) {
  const known = { snapshot: await cluster.snapshot(), now: cluster.clock.now() + laterMs };
  return findClusterProblems({ ...known, silentSince: null }, createExplainer());
}

const codes = async (laterMs = 0) => (await problems(laterMs)).map(({ code }) => code);

async function addTimer(file = oneshot(), when = 'OnCalendar=minutely'): Promise<void> {
  await cluster.write(job, file, 'loaded');
  await cluster.write('job.timer', `[Timer]\n${when}\n[X-Fleet]\nMachineOf=${job}\n`);
}

async function beginRun(exitCode: number, tookMs: number): Promise<void> {
  systemd().script(job, { exitCode, startMs: tookMs });
  run = { at: cluster.clock.now(), result: 'running' };
  void systemd().startByHost(job);
  await cluster.clock.advance(tookMs > 3_600_000 ? 5_000 : tookMs - 1);
}

async function runJob(exitCode: number, tookMs = 3_000): Promise<void> {
  const at = cluster.clock.now();
  await beginRun(exitCode, tookMs);
  run = { at, result: exitCode === 0 ? 'success' : 'exit-code', tookMs };
  await cluster.clock.advance(minuteMs + 5_000);
}

const hang = () => beginRun(0, 1e9);

/** This also starts a new term of the leader. */
async function restartMusterd(): Promise<void> {
  await cluster.machine(1).kill();
  cluster.machine(1).start();
  await cluster.clock.advance(30_000);
}

async function request(change: object): Promise<void> {
  await cluster.byHand({ name: job, ...change });
  await cluster.clock.advance(10_000);
}

const stop = () => request({ desiredState: 'loaded', stop: true });

async function failRestart(): Promise<void> {
  await addTimer();
  systemd().script(job, { exitCode: 1 });
  await request({ restart: true });
  expect(await codes()).toEqual(['unit-failed']);
}

test('after a failed restart, the result is that of the last run', async () => {
  await failRestart();
  await restartMusterd();
  await runJob(0);
  expect(await codes()).toEqual([]);
  await restartMusterd();
  expect(await codes()).toEqual([]);
  await runJob(1);
  expect(await codes()).toEqual(['unit-failed']);
});

test('systemctl reset-failed does not turn a failed start into a success', async () => {
  await failRestart();
  await systemd().resetFailed(job);
  await restartMusterd();
  expect(await codes()).toEqual(['unit-failed']);
});

test('a stop clears the failure of a service', async () => {
  await cluster.write(job, service('job', 'missing').file ?? '');
  expect(await codes()).toEqual(['unit-failed']);
  await stop();
  expect(await codes()).toEqual([]);
});

test("a stop clears the failure of a timer's job, until it fails again", async () => {
  await addTimer();
  await runJob(1);
  await stop();
  expect(await codes()).toEqual([]);
  await restartMusterd();
  expect(await codes()).toEqual([]);
  await runJob(1);
  await hang();
  expect(await codes()).toEqual(['job-failed']);
});

test('a stop does not clear the failure of a job with Once=yes, which needs a restart', async () => {
  await cluster.write(job, oneshot('[X-Fleet]\nOnce=yes', '/nonexistent/missing'));
  await cluster.clock.advance(5_000);
  expect((await problems())[0]?.remedy).toMatch(/executable there, then: musterctl restart job/);
  await stop();
  expect(await codes()).toEqual(['unit-failed']);
});

test.each(['', '[X-Fleet]\nOnce=yes'])(
  'a stop of a failed job does not let a stuck rollout go on: %j',
  async (once) => {
    const version = (name: string, program: string) => [
      { name: job, file: oneshot(once, program), desiredState: 'launched' as const },
      service('web', name, `[Unit]\nAfter=${job}`),
    ];
    await cluster.apply({ units: version('v1', '/bin/true') });
    await cluster.apply({ units: version('v2', '/bin/false') });
    await stop();
    expect(await cluster.rollout()).toMatchObject({ state: 'stuck' });
    expect(await cluster.programs()).toEqual({ web: 'v1' });
  },
);

test('a run that hangs is reported, also by the next leader, and is left alone', async () => {
  await addTimer();
  await runJob(0);
  await hang();
  expect(await codes(2 * minuteMs)).toEqual([]);
  await restartMusterd();
  const { revision } = await cluster.snapshot();
  await cluster.clock.advance(5 * minuteMs);
  expect(await problems()).toMatchObject([
    {
      code: 'job-hanging',
      why: expect.stringContaining('earlier runs took at most 3s') as string,
      remedy: expect.stringContaining('TimeoutStartSec=') as string,
    },
  ]);
  expect((await cluster.snapshot()).revision).toBe(revision);
  expect(await cluster.states(job)).toMatchObject([{ activeState: 'activating' }]);
});

test('a job that has taken longer than its interval before gets five times as long', async () => {
  await addTimer();
  await runJob(0, 4 * minuteMs);
  await runJob(0);
  await hang();
  expect([await codes(19 * minuteMs), await codes(21 * minuteMs)]).toEqual([[], ['job-hanging']]);
});

test('a job that has never succeeded gets a day', async () => {
  await addTimer();
  await hang();
  const hourMs = 60 * minuteMs;
  expect([await codes(23 * hourMs), await codes(25 * hourMs)]).toEqual([[], ['job-hanging']]);
});

test.each([oneshot('TimeoutStartSec=2h'), '[Service]\nExecStart=/bin/serve\n'])(
  'no hang is reported for %j',
  async (file) => {
    await addTimer(file);
    await hang();
    expect(await codes(2_000 * minuteMs)).toEqual([]);
  },
);

test('a timer that counts from the last run has to miss three times as well', async () => {
  await addTimer(oneshot(), 'OnBootSec=1\nOnUnitActiveSec=1h');
  await runJob(0);
  await hang();
  expect([await codes(179 * minuteMs), await codes(181 * minuteMs)]).toEqual([[], ['job-hanging']]);
});

test('a sync without a time limit gets two hours to build', async () => {
  await addTimer();
  await runJob(0);
  await hang();
  const source = { url: '', ref: 'main', commit: '', unit: job, timers: ['job.timer'] };
  const followed = [{ ...source, project: 'shop', deployed: null, resets: false, hasPrune: true }];
  const none = { copies: [], pending: [], absent: [], stuckRollouts: [], stuckRollingUpdates: [] };
  const evidence = { ...none, followed, snapshot: await cluster.snapshot(), silentSince: null };
  const after = (minutes: number) =>
    clusterProblemsOf({ ...evidence, now: cluster.clock.now() + minutes * minuteMs });
  expect([after(119), after(121)]).toMatchObject([[], [{ code: 'job-hanging' }]]);
});

test('a job that is destroyed and submitted again has no failure', async () => {
  await failRestart();
  await cluster.destroy(job);
  await cluster.clock.advance(10_000);
  await cluster.write(job, oneshot(), 'loaded');
  await cluster.clock.advance(10_000);
  expect(await codes()).toEqual([]);
});
