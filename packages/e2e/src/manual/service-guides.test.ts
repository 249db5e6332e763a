import { readFileSync } from 'node:fs';
import path from 'node:path';
import { readRecordings } from './cli-page.ts';

const read = (file: string): string =>
  readFileSync(path.join(__dirname, '../../../..', file), 'utf8');
const commandsOf = (file: string): string[][] =>
  readRecordings(read(file)).map(({ command, output }) => [command, output]);

test('the guide to service discovery quotes the session that the lab runs', () => {
  const shown = commandsOf('docs/guides/service-discovery.md');
  const session = commandsOf('packages/e2e/src/manual/cli-session.md');
  expect(shown).not.toEqual([]);
  expect(session).toEqual(expect.arrayContaining(shown));
});

test.each(['service-discovery', 'storage', 'jobs'])(
  'the first unit in the guide %s has only lines of the example that it names',
  (guide) => {
    const [, file = '', unit] =
      /^```ini\n# (.*)\n([^`]+)```$/m.exec(read(`docs/guides/${guide}.md`)) ?? [];
    const lines = read(file).split('\n');
    expect(unit?.split('\n').filter((line) => !lines.includes(line))).toEqual([]);
  },
);
