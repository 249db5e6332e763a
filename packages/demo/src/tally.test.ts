import { begunBefore, isGood, markdownOf, splitAtReboot, summaryOf } from './tally.ts';
import type { Request, Row } from './tally.ts';

/** Request N begins at second N. */
function request(number: number, more: Partial<Request> = {}): Request {
  const span = { from: number * 1000, to: number * 1000 + 200 };
  return { number, kind: 'page', status: 200, answer: 'a', error: null, ...span, ...more };
}

const refused = { kind: 'order', status: 503, answer: null, error: 'status 503' } as const;
const planned = (...requests: Request[]): Row => ({ event: 'drain', requests, mayFail: false });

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
  ['an order that is refused in it', request(4, refused), true],
  ['an order that is open at its start', request(2, { ...refused, to: 3100 }), true],
  ['an order before it', request(2, refused), false],
  ['an order after it', request(7, refused), false],
  ['a page', request(4, { ...refused, kind: 'page' }), false],
  ['a broken connection', request(4, { ...refused, status: null }), false],
])('a reboot of the database excuses only its own failures: %s', (_, failure, isExcused) => {
  const row = planned(request(0), failure, request(5, { kind: 'order' }));
  const rows = splitAtReboot(row, { from: 3000, to: 6000 });
  expect(rows.map(({ requests }) => requests.length)).toEqual(isExcused ? [1, 2] : [2, 1]);
  expect(rows.every(isGood)).toBe(isExcused);
});

test('an event without requests proves nothing', () => {
  expect(isGood(planned())).toBe(false);
});

test('the summary and the table show each failure', () => {
  const row = planned(request(1), request(2, refused), request(3, { ...refused, to: 9000 }));
  expect(summaryOf(row).split('\n')).toEqual([
    '=> drain: 3 requests, 2 failed',
    '   2 × order: status 503 (sent from 1.0 s to 2.0 s)',
  ]);
  expect(markdownOf([row]).split('\n')).toEqual([
    '| event | requests | failed | slowest answer |',
    '| ----- | -------- | ------ | -------------- |',
    '| drain | 3        | 2      | 0.2 s          |',
  ]);
});
