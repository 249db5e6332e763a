import { begunBefore, isGood, markdownOf, recoveryMs, storedOnce, summaryOf } from './tally.ts';
import type { Request, Row } from './tally.ts';

/** Request N begins at second N. */
function request(number: number, more: Partial<Request> = {}): Request {
  const span = { from: number * 1000, to: number * 1000 + 200 };
  return {
    number,
    kind: 'page',
    connection: 'new',
    key: `k${number}`,
    answer: 'a',
    error: null,
    ...span,
    ...more,
  };
}

const refused = { kind: 'order', answer: null, error: 'status 503' } as const;
const planned = (...requests: Request[]): Row => ({ event: 'drain', requests });

test.each([
  ['all have ended, in any order', [1, 2, 0, 4], [0, 1]],
  ['the first one hangs', [1, 2, 3], undefined],
  ['the last one hangs', [0, 2, 3], undefined],
  ['the stream has stopped', [0, 1], undefined],
])('the requests of an event are counted only when complete: %s', (_, numbers, wanted) => {
  const ended = numbers.map((number) => request(number));
  expect(begunBefore(ended, 1500)?.map(({ number }) => number)).toEqual(wanted);
});

test.each([
  ['the first answer after it', [request(3), request(4)], 1200],
  ['no request from during the command', [request(2), request(4)], 2200],
  ['the earliest answer', [request(3, { to: 9000 }), request(4)], 2200],
  ['no answer before a failure', [request(3), request(4, { error: 'reset' }), request(5)], 3200],
  ['no kept connection', [request(3, { connection: 'kept' }), request(4)], 2200],
  ['no order', [request(3, { kind: 'order' })], null],
])('the recovery of pages from a cut counts %s', (_, requests, wanted) => {
  expect(recoveryMs(requests, 'page', { from: 2000, to: 2500 })).toBe(wanted);
});

test('an order is not stored once if it is missing, doubled or has another id', () => {
  const confirmed = [1, 2, 3, 4].map((number) => request(number, { answer: `${number}` }));
  const stored = [
    { id: 1, key: 'k1' },
    { id: 3, key: 'k3' },
    { id: 5, key: 'k3' },
    { id: 6, key: 'k4' },
  ];
  expect(storedOnce(confirmed, stored)).toEqual(confirmed.slice(0, 1));
});

test.each([
  [4, 39, true],
  [5, 39, false],
  [4, 40, false],
])('requests may fail in a cut, with pages from %d s and orders from %d s: %s', (p, o, wanted) => {
  const row = planned(request(1, refused), request(p), request(o, { kind: 'order' }));
  expect([row, { ...row, cut: { from: 0, to: 1 } }].map(isGood)).toEqual([false, wanted]);
});

test('an event without requests proves nothing', () => {
  expect(isGood(planned())).toBe(false);
});

test('the summary and the table show each failure', () => {
  const row = planned(request(1), request(2, refused), request(3, { ...refused, to: 9000 }));
  expect(summaryOf(row).split('\n')).toEqual([
    '=> drain: 3 requests, 2 failed',
    '   2 × order, new: status 503 (sent from 1.0 s to 2.0 s)',
  ]);
  expect(markdownOf([row]).split('\n')).toEqual([
    '| event | failed pages | slowest | failed orders | slowest |',
    '| ----- | ------------ | ------- | ------------- | ------- |',
    '| drain | 0 of 1       | 0.2 s   | 2 of 2        |         |',
  ]);
});
