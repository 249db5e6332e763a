import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { StatusLine, formatStatusLine } from './status-line.ts';
import type { StatusLineData } from './status-line.ts';

const facts: StatusLineData = {
  machine: '3d12abcd'.repeat(4),
  bound: ['unix:/run/muster/muster.sock', 'tcp:10.0.0.5:49153'],
  isLeading: false,
  isRegistered: true,
  store: 'answers',
  units: 12,
  unitsWithoutStore: null,
};
const api = 'API on unix:/run/muster/muster.sock, tcp:10.0.0.5:49153';

test.each<[string, Partial<StatusLineData>, string]>([
  ['at work', {}, `12 units; ${api}`],
  ['leading', { isLeading: true, units: 1 }, `leads the cluster; 1 unit; ${api}`],
  ['at the start', { isRegistered: false, units: null }, `not registered; ${api}`],
  [
    'in an outage',
    { store: 'silent', isLeading: true },
    `etcd does not answer, units are left as they are; 12 units; ${api}`,
  ],
  [
    'that never reached etcd in this boot',
    { store: 'silent', isRegistered: false, units: null, unitsWithoutStore: 3 },
    `etcd does not answer, 3 units started as assigned before this boot; ${api}`,
  ],
  [
    'with another store',
    { store: 'untrusted', units: null },
    `etcd is not trusted, nothing is touched: see "musterctl accept"; ${api}`,
  ],
])('the status of a musterd %s', (_, change, expected) => {
  expect(formatStatusLine({ ...facts, ...change })).toBe(`Machine 3d12abcd: ${expected}`);
});

test('only changes are reported, at a limited rate, and a number when it is steady', async () => {
  const clock = new VirtualClock();
  const told: [at: number, text: string][] = [];
  let units = 1;
  let isLeading = false;
  const line = new StatusLine({
    clock,
    facts: () => ({ ...facts, units, isLeading }),
    notifier: {
      ready: () => Promise.resolve(),
      reloading: () => Promise.resolve(),
      stopping: () => Promise.resolve(),
      extendTimeout: () => Promise.resolve(),
      close: () => undefined,
      status: async (text) => void told.push([clock.monotonic(), text]),
    },
  });
  const textOf = (count: number): string => formatStatusLine({ ...facts, units: count });
  expect(line.text()).toBe(textOf(1));
  line.changed();
  await clock.advance(100);
  expect(told).toEqual([]);
  for (units = 2; units < 10; units += 1) {
    line.changed();
    await clock.advance(100);
  }
  await clock.advance(60_000);
  expect(told).toEqual([[2100, textOf(10)]]);
  for (isLeading of [true, false]) {
    units += 1;
    line.changed();
    await clock.advance(100);
  }
  await clock.advance(60_000);
  expect(told.slice(1)).toEqual([
    [60_900, formatStatusLine({ ...facts, units: 11, isLeading: true })],
    [65_900, textOf(12)],
  ]);
  line.close();
  units = 3;
  line.changed();
  await clock.advance(60_000);
  expect(told).toHaveLength(3);
});
