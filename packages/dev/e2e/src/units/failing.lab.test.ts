// lab: 20 s
import { sleeper } from '@muster/lab/cluster';
import type { Cluster } from '@muster/lab/cluster';
import { waitFor } from '@muster/lab/lab';
import { useSharedCluster } from '@muster/lab/testing/shared-cluster';

jest.setTimeout(300_000);

let cluster: Cluster;
useSharedCluster((shared) => {
  cluster = shared;
});

const idOf = (machine: number): string => cluster.at(machine).id;

async function submit(name: string, file: string): Promise<void> {
  await (await cluster.api()).writeUnits([{ name, file, desiredState: 'launched' }]);
}

/** Waits until `list-units` shows this failure of the unit. @returns its line */
async function listed(unit: string, failure: string | RegExp, timeoutMs = 30_000): Promise<string> {
  const fields = '--fields=unit,active,failure';
  return waitFor(
    `list-units to say ${failure} of ${unit}`,
    async () => {
      const { stdout } = await cluster.lab.musterctl(
        ['list-units', '--no-legend', fields, unit],
        2,
      );
      const line = stdout.trim().replace(/ +/g, ' ');
      const isSo = typeof failure === 'string' ? line.endsWith(failure) : failure.test(line);
      return isSo ? { done: true, value: line } : { done: false, saw: line };
    },
    timeoutMs,
  );
}

test('a unit moves to the only machine with its program, and shows the reason', async () => {
  await cluster.lab.sh(2, 'cp /bin/sleep /run/the-program');
  // This makes the first machine the less loaded one.
  const here = `MachineID=${idOf(2)}`;
  await cluster.launch([sleeper('x.service', here), sleeper('y.service', here)]);
  await submit(
    'picky.service',
    '[Service]\nExecStart=/run/the-program infinity\n[X-Fleet]\nReschedule=on-failure\nRescheduleDelaySec=6s\n',
  );
  expect(await listed('picky.service', '203/EXEC')).toBe('picky.service failed 203/EXEC');
  expect(await cluster.waitForActive('picky.service', [2], 30_000, 1)).toBe(2);
  expect(await cluster.running(['picky.service'])).toMatchObject([{ machine: 2 }]);
  const unit = await (await cluster.api()).unit('picky.service');
  const first = idOf(1);
  expect(unit).toMatchObject({
    failures: { attempts: 1, limit: 5, isExhausted: false, machines: [first] },
    assignments: [{ reason: `it failed on ${first}: 203/EXEC; attempt 1 of 5` }],
  });
  const { stdout } = await cluster.lab.musterctl(['status', 'picky.service']);
  expect(stdout).toContain(`Muster: attempt 1 of 5 after it failed on ${first.slice(0, 8)}`);
  // The machine on which it failed has removed it.
  expect(await cluster.lab.sh(1, 'systemctl show -P LoadState picky.service')).toBe('not-found');
  await cluster.destroy(['picky.service', 'x.service', 'y.service']);
});

test('status shows the last log lines of a failed job, but the list of problems leaves them out', async () => {
  const command = '/bin/sh -c "echo the repository is locked; sleep 0.5; exit 1"';
  await submit('dump.service', `[Service]\nType=oneshot\nExecStart=${command}\n`);
  await listed('dump.service', '1/FAILURE');
  const { stdout } = await cluster.lab.musterctl(['status'], 2);
  expect(stdout).toMatch(/dump.service has failed.*\n.*\n +sh\[\d+\]: the repository is locked\n/);
  expect(JSON.stringify(await (await cluster.api()).problems())).not.toContain('is locked');
  await cluster.destroy(['dump.service']);
});

test('a start limit, a missing program and a crash are reported differently [nightly]', async () => {
  const restarts = 'Restart=on-failure\nRestartSec=100ms\n';
  await submit('limit.service', `[Service]\nExecStart=/bin/false\n${restarts}`);
  await submit('missing.service', '[Service]\nExecStart=/nonexistent/program\n');
  await submit('crash.service', "[Service]\nExecStart=/bin/sh -c 'kill -SEGV $$$$'\n");
  expect(await listed('limit.service', 'start-limit-hit, 1/FAILURE')).toBe(
    'limit.service failed start-limit-hit, 1/FAILURE',
  );
  expect(await listed('missing.service', '203/EXEC')).toBe('missing.service failed 203/EXEC');
  expect(await listed('crash.service', 'SEGV')).toMatch(/failed (killed|dumped)\/SEGV$/);
  const { stdout } = await cluster.lab.musterctl(['status']);
  expect(stdout).toContain('  Failing: 3 failed\n');
  await cluster.destroy(['limit.service', 'missing.service', 'crash.service']);
});

test('a unit that keeps crashing is shown as flapping, and causes few writes to etcd [nightly]', async () => {
  const name = 'flaps.service';
  await submit(
    name,
    '[Unit]\nStartLimitIntervalSec=0\n[Service]\nExecStart=/bin/sleep 0.7\nRestart=always\nRestartSec=100ms\n',
  );
  await listed(name, /flapping, \d+ restarts in 10 min$/);
  const state = (await cluster.states()).find((each) => each.unit === name);
  const machine = cluster.numbers.get(state?.machine ?? '') ?? 0;
  const restarted = async (times: number): Promise<void> =>
    waitFor(
      `${name} to be restarted ${times} times`,
      async () => {
        const count = Number(await cluster.lab.sh(machine, `systemctl show -P NRestarts ${name}`));
        return count >= times ? { done: true, value: undefined } : { done: false, saw: `${count}` };
      },
      90_000,
    );
  const revision = async (): Promise<number> => (await (await cluster.api()).cluster()).revision;
  // By this time, the unit has used up the writes that a flapping unit is allowed.
  await restarted(40);
  const before = await revision();
  await restarted(80);
  expect((await revision()) - before).toBeLessThanOrEqual(2);
  await cluster.destroy([name]);
});
