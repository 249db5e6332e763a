import { Readable } from 'node:stream';
import { collectBytes } from './collect-bytes.ts';

test.each([
  [4, 'abcd'],
  [3, undefined],
])('with a limit of %i, four bytes give %s, and the stream ends', async (maxBytes, expected) => {
  const stream = Readable.from([Buffer.from('ab'), Buffer.from('cd')]);
  expect((await collectBytes(stream, maxBytes))?.toString()).toBe(expected);
  expect(stream.destroyed).toBe(true);
});
