// needs: git
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { writeFiles } from '../testing/write-files.ts';
import { commitContains, readCheckedOutCommit, resolveCommit } from './read-commit.ts';

let root: string;
beforeEach(() => {
  root = mkdtempSync(path.join(tmpdir(), 'muster-commit-'));
  writeFiles(root, { 'a/x.service': '', 'b/y.service': '', '.gitignore': 'local.*' });
});
afterEach(() => rmSync(root, { recursive: true }));

const author = ['-c', 'user.name=test', '-c', 'user.email=test@example.org'];
const git = (...args: string[]): string =>
  execFileSync('git', [...author, ...args], {
    cwd: root,
    env: { PATH: process.env['PATH'] },
    encoding: 'utf8',
  });
const read = () => readCheckedOutCommit([path.join(root, 'a'), path.join(root, 'b')]);

test('there is none without a repository, and before the first commit', async () => {
  expect(await read()).toBeNull();
  git('init', '-q');
  expect(await read()).toBeNull();
});

test.each([
  ['elsewhere.service', ''],
  ['a/local.log', ''],
  ['a/local.service', '-dirty'],
  ['a/x.service', '-dirty'],
  ['b/y.service.d/1.conf', '-dirty'],
])('a change of %s adds %j to the id', async (file, suffix) => {
  git('init', '-q');
  git('add', '.');
  git('commit', '-qm', 'web:\x1bmore memory\n\nThe reason.');
  writeFiles(root, { [file]: 'changed' });
  const id = `${git('rev-parse', 'HEAD').slice(0, 7)}${suffix}`;
  expect(await read()).toEqual({ id, subject: 'web: more memory' });
});

test('a shallow clone fetches a newer head to see whether it contains a commit', async () => {
  const commit = (...flags: string[]): string => {
    git('commit', '-q', '--allow-empty', '-m', `change ${flags.join()}`, ...flags);
    return git('rev-parse', 'HEAD').trim();
  };
  git('init', '-q');
  const [older, own] = [commit(), commit()];
  const clone = path.join(root, 'clone');
  git('clone', '-q', '--depth=1', `file://${root}`, clone);
  expect(await resolveCommit(clone, 'HEAD')).toBe(own);
  expect(await commitContains(clone, commit(), own)).toBe(true);

  git('reset', '-q', '--hard', older);
  expect(await commitContains(clone, commit('--no-verify'), own)).toBe(false);
  expect(await commitContains(clone, 'f'.repeat(40), own)).toBeNull();
});
