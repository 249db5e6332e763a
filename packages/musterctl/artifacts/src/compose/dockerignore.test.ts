import { parseDockerignore } from './dockerignore.ts';

test.each([
  ['log', 'log/today', true],
  ['log', 'app/log', false],
  ['log', 'login.rb', false],
  ['*.md', 'README.md', true],
  ['*.md', 'notes/page.md', false],
  ['**/*.md', 'README.md', true],
  ['**/*.md', 'notes/a/page.md', true],
  ['notes/**', 'notes/a/page.md', true],
  ['/tmp/*\n!/tmp/.keep', 'tmp/.keep', false],
  ['!tmp/.keep\ntmp', 'tmp/.keep', true],
  ['\uFEFF./tmp/ \r\n', 'tmp/a', true],
  ['#a', '#a', false],
  ['a.?[b-d]', 'a.xc', true],
  ['a.b', 'axb', false],
  ['a\\*', 'ab', false],
  ['.', 'a', false],
  ['*\n!src', 'src/a/b', false],
  ['*\n!src', 'srcs/a', true],
  ['*\n!src', '.env', true],
  ['**\n!/src/', 'src/a', false],
  ['**/*\n! ./src/**', 'src/a/b', false],
  ['*\n!src\n**/*.log', 'src/a.log', true],
  ['**.md', 'notes/page.md', true],
  ['*\n!**.go', 'src/main.go', false],
])('with %j, the file %s is left out: %s', (rules, path, expected) => {
  expect(parseDockerignore(rules)(path, false)).toBe(expected);
});

test.each([
  ['node_modules\n!tmp/.keep', 'node_modules', true],
  ['*\n!src/main', 'src', false],
  ['**\n!./src/main/', 'src', false],
  ['*\n!**/*.go', 'src', false],
  ['*\n!src/*/main', 'src/a', false],
  ['*\n!src/*.go', 'notes', true],
])('with %j, the whole folder %s is left out: %s', (rules, path, expected) => {
  expect(parseDockerignore(rules)(path, true)).toBe(expected);
});
