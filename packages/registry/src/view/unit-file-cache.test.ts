import { createHash } from 'node:crypto';
import { UnitFileCache } from './unit-file-cache.ts';

const hashOf = (text: string): string => createHash('sha1').update(text).digest('hex');

/** Adds texts that repeat one letter. @returns the letters of those that are kept */
function kept(...added: [letter: string, length: number][]): string {
  const files = new UnitFileCache();
  const texts = added.map(([letter, length]) => letter.repeat(length));
  for (const text of texts) files.add(hashOf(text), text);
  return [...new Set(texts)].map((text) => files.get(hashOf(text))?.[0] ?? '').join('');
}

test('the oldest texts make room for a new one', () => {
  expect(kept(['a', 100_000], ['b', 100_000], ['c', 100_000])).toBe('bc');
});

test('a text that is added twice counts once', () => {
  expect(kept(['a', 100_000], ['a', 100_000], ['b', 100_000])).toBe('ab');
});

test('a text that is too long displaces nothing', () => {
  expect(kept(['a', 10], ['b', 300_000])).toBe('a');
});

test('a damaged text does not hide the repaired one', () => {
  const files = new UnitFileCache();
  files.add(hashOf('whole'), 'damaged');
  expect(files.get(hashOf('whole'))).toBeUndefined();
  files.add(hashOf('whole'), 'whole');
  expect(files.get(hashOf('whole'))).toBe('whole');
});
