import { readFileSync } from 'node:fs';
import path from 'node:path';
import { readRecordings } from './cli-page.ts';

const read = (file: string): string =>
  readFileSync(path.join(import.meta.dirname, '../../../../..', file), 'utf8');
const commandsOf = (file: string): string[][] =>
  readRecordings(read(file)).map(({ command, output }) => [command, output]);

test.each([
  ['projects', 'git-session'],
  ['networking', 'cli-session'],
])('the guide %s quotes %s, which the lab runs', (guide, session) => {
  const shown = commandsOf(`docs/guides/${guide}.md`);
  expect(shown).not.toEqual([]);
  expect(commandsOf(`packages/dev/e2e/src/manual/${session}.md`)).toEqual(
    expect.arrayContaining(shown),
  );
});

test.each([
  ['../reference/files', ['hello/web@.service']],
  ['rolling-updates', ['hello/web@.service']],
  ['networking', ['hello/web@.service']],
  ['https', ['hello/web@.service', 'shop/shop-web@.service']],
  ['storage', ['shop/shop-db.service']],
  ['jobs', ['shop/shop-dump.timer']],
])('the first unit in the guide %s has only lines of %j', (guide, examples) => {
  const [, unit] = /^```ini\n#.*\n([^`]+)```$/m.exec(read(`docs/guides/${guide}.md`)) ?? [];
  const lines = examples.flatMap((example) => read(`units/${example}`).split('\n'));
  expect(unit?.split('\n').filter((line) => !lines.includes(line))).toEqual([]);
});
