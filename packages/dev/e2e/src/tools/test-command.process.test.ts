// suite: nightly
// needs: git
import { execFileSync, spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

// scripts/test runs in a small checkout of its own, which is no git clone.

jest.setTimeout(180_000);

const repository = resolve(import.meta.dirname, '../../../../..');
const passing = "test('passes', () => expect(1).toBe(1));\n";
let checkout: string;

beforeEach(() => {
  checkout = fs.mkdtempSync(join(tmpdir(), 'muster-test-command-'));
  for (const name of ['package.json', 'scripts'])
    fs.cpSync(join(repository, name), join(checkout, name), { recursive: true });
  fs.symlinkSync(join(repository, 'node_modules'), join(checkout, 'node_modules'));
  fs.writeFileSync(join(checkout, 'scripts/setup'), '#!/bin/sh\n');
  fs.mkdirSync(join(checkout, 'packages/a/src'), { recursive: true });
});
afterEach(() => fs.rmSync(checkout, { recursive: true }));

function write(files: Record<string, string>): void {
  for (const [name, text] of Object.entries(files))
    fs.writeFileSync(join(checkout, 'packages/a/src', name), text);
}

function runTests(args: readonly string[], CI = '') {
  const env = { PATH: process.env['PATH'], HOME: checkout, TMPDIR: checkout, CI };
  const ran = spawnSync('scripts/test', args, { cwd: checkout, env, encoding: 'utf8' });
  const total = ran.stdout.trim().split('\n').at(-1);
  return { status: ran.status, total, output: ran.stdout + ran.stderr };
}

test('each test belongs to a tier, and a path selects from all tiers', () => {
  // In two parts, so that scripts/test does not take this file for one with such a test.
  const variation = passing.replace('passes', ['passes [night', 'ly]'].join(''));
  write({
    'a.test.ts': passing,
    'b.int.test.ts': passing.repeat(2),
    'c.test.ts': `// suite: lab\n${passing.repeat(4)}${variation.repeat(8)}`,
    'd.int.test.ts': `// suite: nightly\n${passing.repeat(16)}`,
  });
  expect(runTests([], 'true')).toMatchObject({ status: 0, total: '1 passed, 0 failed' });
  expect(runTests(['--lab'], 'true')).toMatchObject({ status: 0, total: '6 passed, 0 failed' });
  expect(runTests(['--nightly'], 'true')).toMatchObject({
    status: 0,
    total: '28 passed, 0 failed',
  });
  expect(runTests(['--lab', 'packages/a'])).toMatchObject({
    status: 0,
    total: '6 passed, 0 failed',
  });
  expect(runTests(['packages/a'])).toMatchObject({ status: 0, total: '31 passed, 0 failed' });
});

test('the tier may follow a path', () => {
  write({ 'a.test.ts': passing, 'b.int.test.ts': passing.repeat(2) });
  expect(runTests(['packages/a', '--lab'])).toMatchObject({
    status: 0,
    total: '2 passed, 0 failed',
  });
});

test('a pattern that matches no test fails the run', () => {
  write({ 'a.int.test.ts': passing });
  const output = expect.stringContaining('no test has run');
  expect(runTests(['--lab', '-t', 'nomatch'])).toMatchObject({ status: 1, output });
});

test('a path that matches no file is refused', () => {
  write({ 'a.test.ts': passing });
  const output = expect.stringMatching(/^test: no test file .* matches 'packages\/b'/);
  expect(runTests(['packages/b'])).toMatchObject({ status: 1, output });
});

test('a path is refused if all its tests belong to other tiers', () => {
  write({ 'a.int.test.ts': passing, 'b.int.test.ts': `// suite: nightly\n${passing}` });
  const file = 'packages/a/src/b.int.test.ts';
  const output = expect.stringContaining(`${file} has no test of the tier 'lab'`);
  expect(runTests(['--lab', 'packages/a', `./${file}`])).toMatchObject({ status: 1, output });
});

test('a misspelt suite is refused, because no tier would run its file', () => {
  write({ 'a.test.ts': passing, 'b.test.ts': `// suite: nighty\n${passing}` });
  const output = expect.stringContaining("b.test.ts has the unknown suite 'nighty'");
  expect(runTests([])).toMatchObject({ status: 1, output });
});

test('--needs prints the needs of one tier', () => {
  write({
    'a.int.test.ts': `// needs: root:trixie\n${passing}`,
    'b.int.test.ts': `// needs: root:sid\n// suite: nightly\n${passing}`,
  });
  expect(runTests(['--lab', '--needs'])).toMatchObject({ status: 0, output: 'root:trixie\n' });
});

describe('with a table of features', () => {
  const git = (...args: string[]) =>
    execFileSync('git', ['-c', 'user.name=test', '-c', 'user.email=test@example.com', ...args], {
      cwd: checkout,
      stdio: 'pipe',
    });
  const commit = () => git('commit', '--all', '--message=change');

  beforeEach(() => {
    fs.mkdirSync(join(checkout, 'docs/internals'), { recursive: true });
    fs.writeFileSync(
      join(checkout, 'docs/internals/architecture.md'),
      '## Features\n| | | |\n|-|-|-|\n| `one` | `a/one` | none |\n| `two` | `a/two` | `a/three` |\n',
    );
    write({
      'one.test.ts': passing,
      'two.test.ts': passing.repeat(2),
      'three.int.test.ts': `// suite: nightly\n${passing.repeat(4)}`,
    });
  });

  test('--feature runs all tiers of one row, and --features names the rows', () => {
    expect(runTests(['--feature=two'])).toMatchObject({ status: 0, total: '6 passed, 0 failed' });
    expect(runTests(['--features'])).toMatchObject({ status: 0, output: 'one\ntwo\n' });
    const output = "test: there is no feature 'ten'; use one, two\n";
    expect(runTests(['--feature=ten'])).toMatchObject({ status: 1, output });
  });

  test('--list prints the files and the time of their labs, and runs nothing', () => {
    write({ 'one.a.lab.test.ts': '// lab: 100 s, busy\n', 'one.b.lab.test.ts': '' });
    expect(runTests(['--feature=one', '--list'])).toMatchObject({
      status: 0,
      output: `packages/a/src/one.a.lab.test.ts
packages/a/src/one.b.lab.test.ts
packages/a/src/one.test.ts
test: selected 3 files; 2 of them need the lab, for about 3 min if run one at a time
`,
    });
  });

  test('--changed takes unpushed commits, edits and new files, or all since a base', () => {
    git('init', '--initial-branch=main');
    fs.writeFileSync(join(checkout, '.gitignore'), '*\n!packages/\n!packages/**\n');
    git('add', '.');
    commit();
    const output = expect.stringContaining('--changed=main');
    expect(runTests(['--changed'])).toMatchObject({ status: 1, output });

    git('switch', '--create', 'work', '--track', 'main');
    const nothing = 'test: the change selects no test\n';
    expect(runTests(['--changed', '--list'])).toMatchObject({ status: 0, output: nothing });
    expect(runTests(['--changed', 'main']).status).toBe(1);

    write({ 'one.test.ts': passing.repeat(8) });
    commit();
    write({ 'two.test.ts': passing.repeat(16), 'new.test.ts': passing.repeat(32) });
    expect(runTests(['--changed'])).toMatchObject({ status: 0, total: '56 passed, 0 failed' });
    expect(runTests(['--changed=HEAD'])).toMatchObject({ status: 0, total: '48 passed, 0 failed' });
  });
});

test('a file that cannot run and a skipped test are named, and fail the run in CI', () => {
  write({
    'a.test.ts': `${passing}test.skip('later', () => {});`,
    'b.test.ts': `// needs: commit:0123abcd\n${passing}`,
  });
  const output = expect.stringMatching(/left out \S+b\.test\.ts: .*0123abcd.*\n.*left out .*later/);
  expect(runTests([])).toEqual({ status: 0, total: '1 passed, 0 failed', output });
  expect(runTests([], 'true')).toEqual({ status: 1, total: '1 passed, 2 failed', output });
});

test('files share modules, but not globals or variables, and a failure names its source line', () => {
  const leaking = `import { count } from './shared.ts';
test('is alone', () => {
  expect([Reflect.get(globalThis, 'mark'), process.env['MARK']]).toEqual([undefined, undefined]);
  Reflect.set(globalThis, 'mark', (process.env['MARK'] = 'set'));
  count();
});`;
  write({
    'shared.ts': `type Count = number;
let calls: Count = 0;
export function count(): void {
  if (++calls === 2) throw new Error('loaded once');
}`,
    'a.test.ts': leaking,
    'b.test.ts': leaking,
  });
  expect(runTests(['--runInBand'])).toEqual({
    status: 1,
    total: '1 passed, 1 failed',
    output: expect.stringMatching(/loaded once.*packages\/a\/src\/shared\.ts:4:/s),
  });
});
