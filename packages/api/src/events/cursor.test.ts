import { parseEventCursor } from './cursor.ts';

test.each([
  ['1800000000000007.2', { revision: 1_800_000_000_000_007, index: 2 }],
  ['9007199254740993', null],
])('a cursor may have the 16 digits of a restored store: %s', (text, cursor) => {
  expect(parseEventCursor(text)).toEqual(cursor);
});
