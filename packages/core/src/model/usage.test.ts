import { countersOf } from '../testing/counters.ts';
import { usageBetweenSamples } from './usage.ts';

const round = (at: number, cpuSeconds: number | null, machine = 'm1') => [
  { machine, at, units: [countersOf('a.service', { cpuSeconds, writtenBytes: at })] },
];

test.each([
  ['a running unit', round(1000, 2), 0.5],
  ['a restarted unit', round(1000, 90), 1.5],
  ['a unit that did not run', round(1000, null), null],
  ['a unit that was on another machine', round(1000, 2, 'm2'), null],
  ['the same sample twice', round(3000, 3), null],
  ['a rebooted machine', round(90_000, 2), null],
])('the CPUs of %s', (_, before, cpus) => {
  expect(usageBetweenSamples(before, round(3000, 3))).toMatchObject([{ machine: 'm1', cpus }]);
});

test('each rate has its own counter', () => {
  expect(usageBetweenSamples(round(1000, 2), round(3000, 3))).toMatchObject([
    { readBytesPerSecond: 0, writtenBytesPerSecond: 1000 },
  ]);
});

test('a unit that does not run is listed only after an OOM kill', () => {
  const units = [null, 0, 1].map((oomKills) =>
    countersOf('a.service', { cpuSeconds: null, oomKills }),
  );
  expect(usageBetweenSamples([], [{ machine: 'm1', at: 0, units }])).toMatchObject([
    { oomKills: 1 },
  ]);
});
