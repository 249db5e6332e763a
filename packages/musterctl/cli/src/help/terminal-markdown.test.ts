import { renderMarkdown } from './terminal-markdown.ts';

const render = (...lines: string[]): string[] =>
  renderMarkdown(`${lines.join('\n')}\n`, {
    width: 40,
    describeLink: (target) => (target.startsWith('#') ? null : `musterctl help ${target}`),
  }).split('\n');

test('a link names its command, which stays on one line', () => {
  expect(render('Please read [the whole', 'guide](git) and [this](#a), not `[a](b)`.')).toEqual([
    'Please read the whole guide',
    '(musterctl help git) and this, not',
    '`[a](b)`.',
  ]);
});

test('the items of a list are wrapped one by one', () => {
  expect(render('1. This item is too long for forty columns.', '   - short', '2. last')).toEqual([
    '1. This item is too long for forty',
    '   columns.',
    '   - short',
    '2. last',
  ]);
});

test('code is only indented, and comments and pictures are left out', () => {
  const code = 'echo [a](b)   | a line that is longer than forty columns';
  expect(render('<!-- note -->', '', '![a](a.png)', '', '```sh', code, '', '# b', '```')).toEqual([
    `    ${code}`,
    '',
    '    # b',
  ]);
});

test('a table is aligned anew, or becomes a list if it is too wide', () => {
  const head = ['| key | use |', '| --- | --- |'];
  expect(render(...head, '| [a](#long-anchor) | x \\| y |')).toEqual([
    'key  use',
    '---  -----',
    'a    x | y',
  ]);
  expect(render(...head, '| a | this cell is too long for forty columns |', '| b | |')).toEqual([
    '- key: a',
    '    use: this cell is too long for forty',
    '    columns',
    '- key: b',
  ]);
});
