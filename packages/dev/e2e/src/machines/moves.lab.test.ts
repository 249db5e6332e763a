// suite: nightly
import { Cluster } from '@muster/lab/cluster';
import { waitFor } from '@muster/lab/lab';

jest.setTimeout(300_000);

/** The machine that is asked. It is never cut off, so its answers are not outdated. */
const via = 3;
const unit = 'worker.service';
/** On machines with this file, the program exits with status 0. */
const idle = '/run/idle';
const file = [
  '[Service]',
  `ExecStart=/bin/sh -c 'if test -e ${idle}; then exit 0; fi; exec sleep infinity'`,
  '[X-Fleet]',
  'PreferMetadata=best=yes',
  '',
].join('\n');

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.up(3);
});
afterAll(() => cluster?.lab.down());

async function musterctl(args: readonly string[]): Promise<string> {
  const { stdout, stderr } = await cluster.lab.musterctl(args, via);
  return `${stdout}${stderr}`;
}

async function setBest(machine: number, value: string): Promise<void> {
  await musterctl(['metadata', 'set', cluster.at(machine).id, `best=${value}`]);
}

/** Waits until the unit's states are these, for example `1: active, 2: inactive success`. */
function waitForStates(expected: string): Promise<void> {
  return waitFor(
    `${unit} to be reported as ${expected}`,
    async () => {
      const states = (await cluster.states(via)).filter((state) => state.unit === unit);
      const seen = states
        .map(({ machine, activeState, result }) => {
          const how = activeState === 'active' ? activeState : `${activeState} ${result}`;
          return `${cluster.numbers.get(machine)}: ${how}`;
        })
        .sort()
        .join(', ');
      return seen === expected ? { done: true, value: undefined } : { done: false, saw: seen };
    },
    60_000,
  );
}

test('a unit keeps running where it is if it exits with status 0 on another machine', async () => {
  await setBest(1, 'yes');
  await cluster.launch([{ name: unit, file }]);
  const before = await cluster.running([unit]);
  expect(before).toMatchObject([{ machine: 1 }]);
  await Promise.all([2, 3].map((machine) => cluster.lab.sh(machine, `touch ${idle}`)));

  // The unit prefers machine 2, but a rebalance must not move it there for good.
  await setBest(1, 'no');
  await setBest(2, 'yes');
  expect(await musterctl(['rebalance'])).toContain(`${unit} ended on`);
  await waitForStates('1: active');
  expect(await cluster.running([unit])).toEqual(before);

  // A machine is absent, and another one tries to run its unit.
  await cluster.lab.cut(1);
  await waitFor(
    'the unit to have ended elsewhere',
    async () => {
      const states = (await cluster.states(via)).filter((state) => state.unit === unit);
      const isOver = states.some((s) => s.activeState === 'inactive' && s.result === 'success');
      return isOver
        ? { done: true, value: undefined }
        : { done: false, saw: JSON.stringify(states) };
    },
    60_000,
  );
  await cluster.lab.mend(1);
  await cluster.settled();
  await waitForStates('1: active');
  expect(await cluster.running([unit])).toEqual(before);

  await musterctl(['rebalance', 'stop']);

  // When the program has something to do on machine 2, the unit moves there.
  await cluster.lab.sh(2, `rm ${idle}`);
  const output = await musterctl(['rebalance']);
  expect(output).toContain('Done.');
  expect(output).not.toContain('ended on');
  await waitForStates('2: active');
  expect(await cluster.running([unit])).toMatchObject([{ machine: 2 }]);
});
