import { mergeLines } from './merge-lines.ts';

const text = (lines: string): string => `${lines.replaceAll(' ', '\n')}\n`;
const base = text('[Unit] A=1 [Service] B=1 C=1');

test.each([
  [
    '[Unit] A=1 N=1 [Service] B=1 C=1',
    '[Unit] A=9 [Service] B=1 C=1',
    '[Unit] N=1 A=9 [Service] B=1 C=1',
  ],
  ['[Unit] A=1 [Service] B=2 C=1', '[Unit] [Service] M=1 B=1 C=9', '[Unit] [Service] M=1 B=2 C=9'],
  ['[Unit] A=1 [Service] B=1', '[Unit] A=1 [Service] B=1 C=1 M=1', '[Unit] A=1 [Service] B=1 M=1'],
  [
    '[Unit] A=1 [Service] B=1 C=1 N=1 O=1',
    '[Unit] [Service] N=1 C=1',
    '[Unit] [Service] N=1 C=1 O=1',
  ],
])('the change to "%s" in "%s" gives "%s", also twice or with CRLF', (next, own, merged) => {
  const expected = { text: text(merged), conflicts: [] };
  expect(mergeLines(base, text(next), text(own))).toEqual(expected);
  expect(mergeLines(base, text(next), text(merged))).toEqual(expected);
  expect(mergeLines(base, text(next), text(own).replaceAll('\n', '\r\n')).text).toBe(
    expected.text.replaceAll('\n', '\r\n'),
  );
});

test.each([
  ['an edited line', '[Unit] A=1 [Service] B=2 C=1', '[Unit] A=1 [Service] B=9 C=1'],
  ['a deleted line', '[Unit] A=1 [Service] B=2 C=1', '[Unit] A=1 [Service] C=1'],
  ['a deleted section', '[Unit] A=1 [Service] B=1 C=1 N=1', '[Unit] A=1'],
])('a change of %s is a conflict', (_, next, own) => {
  const merged = mergeLines(base, text(next), text(own));
  expect(merged.text).toBe(text(own));
  expect(merged.conflicts).toHaveLength(1);
});
