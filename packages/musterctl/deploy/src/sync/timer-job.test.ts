import { findOwnTimerJob, isRunByHand } from './timer-job.ts';

const timer = { unit: 'sync@a.timer', activates: 'sync@a.service', machine: 'm1' };
const client = {
  timers: async () => ({ revision: 1, timers: [{ ...timer, next: null, last: null, run: null }] }),
};
const facts = {
  cgroups: '0::/system.slice/system-sync.slice/sync@a.service\n',
  machineEnv: 'MUSTER_MACHINE_ID="m1"\n',
  isCi: false,
  invocationId: 'i',
};

test('the job of a timer is recognised, and so is a trial', async () => {
  expect(await findOwnTimerJob(client, facts)).toEqual({
    unit: 'sync@a.service',
    machine: 'm1',
    invocationId: 'i',
    isTrial: false,
  });
  const machineEnv = `${facts.machineEnv}MUSTER_TRIAL="yes"\n`;
  expect(await findOwnTimerJob(client, { ...facts, machineEnv })).toMatchObject({ isTrial: true });
});

test.each([
  ['a login', { cgroups: '0::/user.slice/user-0.slice/session-1.scope\n' }],
  ['a runner that is a unit', { cgroups: '0::/system.slice/runner.service\n' }],
  ['a runner that a timer starts', { isCi: true }],
  ['a namesake outside of the cluster', { machineEnv: '' }],
  ['a namesake in another cluster', { machineEnv: 'MUSTER_MACHINE_ID="m9"\n' }],
])('%s is no job of a timer', async (_, other) => {
  expect(await findOwnTimerJob(client, { ...facts, ...other })).toBeNull();
});

test('`musterctl run` is told from the job itself', () => {
  expect(isRunByHand({ cgroups: '0::/system.slice/muster-run-sync-3f9a1c2e.service\n' })).toBe(
    true,
  );
  expect(isRunByHand(facts)).toBe(false);
});
