import { parseUpdateWindow, currentOrNextWindow, rebootWindowState } from './window.ts';

test.each([
  ['Sat 02:00/4h Europe/Berlin', '2026-12-24T12:00', '2026-12-26T01:00', '2026-12-26T05:00'],
  ['Sat 02:00/4h Europe/Berlin', '2026-12-26T05:00', '2027-01-02T01:00', '2027-01-02T05:00'],
  ['Sat 02:00/4h JST', '2026-12-24T12:00', '2026-12-25T17:00', '2026-12-25T21:00'],
  ['23:00/2h', '2026-12-24T00:30', '2026-12-23T23:00', '2026-12-24T01:00'],
  [
    'fri..monday 9:15/1h30m Asia/Kathmandu',
    '2026-12-22T00:00',
    '2026-12-25T03:30',
    '2026-12-25T05:00',
  ],
  [
    'Mon,Thu 22:00/1h America/Los_Angeles',
    '2026-12-25T06:30',
    '2026-12-25T06:00',
    '2026-12-25T07:00',
  ],
  // Clocks skip from 02:00 to 03:00.
  ['Sun 02:30/1h Europe/Berlin', '2026-03-28T00:00', '2026-03-29T01:00', '2026-03-29T02:00'],
  ['Sun 01:00/4h Europe/Berlin', '2026-03-28T00:00', '2026-03-29T00:00', '2026-03-29T04:00'],
  // Clocks go back from 03:00 to 02:00.
  ['Sun 02:30/15min Europe/Berlin', '2026-10-24T00:00', '2026-10-25T00:30', '2026-10-25T00:45'],
  ['Sun 02:30/15min Europe/Berlin', '2026-10-25T01:35', '2026-11-01T01:30', '2026-11-01T01:45'],
  ['Sun 04:00/1h Europe/Berlin', '2026-10-24T00:00', '2026-10-25T03:00', '2026-10-25T04:00'],
])('%s, asked at %s UTC, is from %s until %s', (text, at, ...expected) => {
  const window = parseUpdateWindow(text);
  if (typeof window === 'string') throw new Error(window);
  const { start, end } = currentOrNextWindow(window, Date.parse(`${at}Z`));
  expect([start, end].map((ms) => new Date(ms).toISOString().slice(0, 16))).toEqual(expected);
});

test.each([
  ['Sat 24:00/1h', 'look like'],
  ['Sat 02:00', 'look like'],
  ['Sa 02:00/1h', 'its days'],
  ['Sat, 02:00/1h', 'its days'],
  ['02:00/4', 'its length'],
  ['02:00/infinity', 'its length'],
  ['02:00/1h Europe/Nowhere', 'its time zone'],
])('refuses %s', (text, problem) => {
  expect(parseUpdateWindow(text)).toContain(problem);
});

test('the state follows a clock that jumps in either direction', () => {
  const group = {
    name: 'a',
    slots: 1,
    settleMs: 0,
    window: 'Sat 02:00/4h Europe/Berlin',
    origin: { by: 'test' },
    modRevision: 1,
  };
  const texts = ['00:59', '01:00', '05:00', '03:00'].map(
    (time) => rebootWindowState(group, Date.parse(`2026-12-26T${time}Z`)).text,
  );
  const pair = ['closed until Sat 02:00 (Europe/Berlin)', 'open until Sat 06:00 (Europe/Berlin)'];
  expect(texts).toEqual([...pair, ...pair]);
});
