import { chmod, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { QueuedLinter } from './queued-linter.ts';

let directory: string;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'muster-linter-'));
});
afterEach(() => rm(directory, { recursive: true }));

const silent = () => undefined;
const log = { debug: silent, info: silent, warn: silent, error: silent };

/** Creates a linter with a shell script instead of systemd-analyze. The script records each run. */
async function openLinter(script: string, limitMs = 20_000): Promise<QueuedLinter> {
  const program = join(directory, 'analyze');
  await writeFile(program, `#!/bin/sh\nshift 2\necho "$#" >> ${directory}/runs\n${script}\n`);
  await chmod(program, 0o755);
  return new QueuedLinter({ path: process.env['PATH'], limitMs, directory, program, log });
}

const runs = async (): Promise<string[]> =>
  (await readFile(join(directory, 'runs'), 'utf8')).trim().split('\n');
const finding = [{ line: 1, message: 'systemd: odd' }];
const reportFinding = 'for f; do echo "$f:1: odd" >&2; done';

test('requests during a run share the next one, and known files are not checked again', async () => {
  const linter = await openLinter(reportFinding);
  const lint = (unit: string) => linter.lint(new Map([[unit, 'a']]));
  const units = Array.from({ length: 20 }, (_, i) => `u${i}.service`);
  const first = lint('first.service');
  await Promise.resolve();
  const answers = await Promise.all([first, ...units.map(lint)]);
  expect(answers.map((found) => [...found])).toEqual(
    ['first.service', ...units].map((unit) => [[unit, finding]]),
  );
  const before = await runs();
  expect(before.length).toBeLessThan(3);
  expect(await lint('u3.service')).toEqual(new Map([['u3.service', finding]]));
  expect(await runs()).toEqual(before);
  expect((await readdir(directory)).toSorted()).toEqual(['analyze', 'runs']);
});

test('a run that hangs is killed, and there are no findings', async () => {
  const linter = await openLinter('exec sleep 1000', 300);
  expect(await linter.lint(new Map([['a.service', 'a']]))).toEqual(new Map());
});

test('the files of a run that was killed are checked again', async () => {
  const linter = await openLinter(`mkdir ${directory}/killed && kill -KILL $$\n${reportFinding}`);
  const files = new Map([['a.service', 'a']]);
  expect(await linter.lint(files)).toEqual(new Map());
  expect(await linter.lint(files)).toEqual(new Map([['a.service', finding]]));
});

test('files that a killed musterd has left are removed', async () => {
  await mkdir(join(directory, 'muster-verify-old'));
  const linter = await openLinter(reportFinding);
  expect(await linter.lint(new Map([['a.service', 'a']]))).toEqual(
    new Map([['a.service', finding]]),
  );
  expect((await readdir(directory)).toSorted()).toEqual(['analyze', 'runs']);
});

test('without a directory for its files there are no findings', async () => {
  const linter = new QueuedLinter({
    path: process.env['PATH'],
    limitMs: 20_000,
    directory: '/no/such/place',
    log,
  });
  expect(await linter.lint(new Map([['a.service', 'a']]))).toEqual(new Map());
});

test('two texts of one unit in a run do not get the same findings', async () => {
  const linter = await openLinter(
    'for f; do if grep -q bad "$f"; then echo "$f:1: odd" >&2; fi; done',
  );
  const lint = (text: string) => linter.lint(new Map([['a.service', text]]));
  const found = await Promise.all(['good', 'bad'].map(lint));
  expect(found.map(({ size }) => size)).toEqual([0, 1]);
});
