import * as fc from 'fast-check';
import { parseShellLine, quoteCompletion } from './shell-line.ts';

const breaks = ' \t\n"\'@><=;|&(:';

test.each([
  ['', [''], '', ''],
  ['m  stop ', ['m', 'stop', ''], '', ''],
  ['m stop we', ['m', 'stop', 'we'], '', ''],
  // `@` and `$` belong to the host name or variable that they begin.
  ['m stop web@1', ['m', 'stop', 'web@1'], 'web', ''],
  ['m stop a:b:c', ['m', 'stop', 'a:b:c'], 'a:b:', ''],
  ['m --fields=unit', ['m', '--fields=unit'], '--fields=', ''],
  [String.raw`m a\ b\:c`, ['m', 'a b:c'], '', ''],
  [String.raw`m my\\x2d`, ['m', String.raw`my\x2d`], '', ''],
  ['m "a b:c', ['m', 'a b:c'], '', '"'],
  [String.raw`m 'a\b`, ['m', String.raw`a\b`], '', "'"],
  [String.raw`m "a\"b\c`, ['m', String.raw`a"b\c`], '', '"'],
  ['m a:"b', ['m', 'a:b'], 'a:', '"'],
  ['m "a b"c', ['m', 'a bc'], 'a b', ''],
  ['m "" x', ['m', '', 'x'], '', ''],
])('parses the line %j', (line, words, kept, quote) => {
  expect(parseShellLine(line, breaks)).toEqual({ words, kept, quote });
});

test('a quoted word is parsed to the same word, whichever quote is open', async () => {
  const quotes = fc.constantFrom<'' | "'" | '"'>('', "'", '"');
  await fc.assert(
    fc.property(fc.string({ minLength: 1, unit: 'grapheme' }), quotes, (text, quote) => {
      fc.pre(!text.includes('\n') || quote !== '');
      const quoted = quoteCompletion(text, quote);
      if (quoted === null) return text.includes("'");
      return parseShellLine(`m ${quote}${quoted}`, breaks).words.at(-1) === text;
    }),
  );
});
