// needs: git
import { execFileSync } from 'node:child_process';
import { chmodSync, mkdtempSync, readlinkSync, rmSync, statSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { writeFiles } from '@muster/project-files/testing/write-files';
import { copyBuildContext, hashBuildContext } from './build-context.ts';
import { readContextRules } from './context-rules.ts';

let folder: string;
let app: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'muster-context-'));
  app = join(folder, 'app');
  writeFiles(app, {
    '.gitignore': '.env\n*.key\ntarget/\n',
    '.env': 'KEY=sword',
    '.env.test': 'MODE=test',
    'config/app.yml': '',
    'config/master.key': 'sword',
    'target/app.jar': '',
  });
  for (const words of ['init -q', 'add -A']) execFileSync('git', words.split(' '), { cwd: app });
});
afterEach(() => rmSync(folder, { recursive: true }));

async function copy(instruction: string, files: Record<string, string> = {}) {
  writeFiles(app, { Dockerfile: `FROM a\n${instruction}\n`, ...files });
  const rules = await readContextRules(join(app, 'Dockerfile'), app);
  const leftOut = copyBuildContext(app, join(folder, 'copy'), rules).sort();
  return { leftOut: leftOut.join(' '), undecided: leftOut.filter(rules.isUndecided).join(' ') };
}

test.each([
  ['COPY . .', {}, '.env .git config/master.key target', '.env'],
  ['COPY * ./', {}, '.env .git config/master.key target', '.env'],
  ['COPY config config', {}, '.env .git config/master.key target', ''],
  ['COPY target/*.jar .git ./', {}, '.env config/master.key', ''],
  ['COPY . .', { '.dockerignore': '!.env\r\n!**/*.key\r\n!/target/\r\n' }, '.git', ''],
  ['COPY . .', { '.dockerignore': '.env\n.git\ntarget\n' }, 'config/master.key', ''],
  ['COPY . .', { '.musterignore': '.env\nconfig\n!/target\n' }, '.env .git config', ''],
])('%s with %j leaves out %j, and has to decide on %j', async (line, files, leftOut, undecided) => {
  expect(await copy(line, files)).toEqual({ leftOut, undecided });
});

test('the copy has the modes and links of the context', async () => {
  chmodSync(join(app, 'config'), 0o750);
  chmodSync(join(app, 'config/app.yml'), 0o777);
  symlinkSync('config/app.yml', join(app, 'link'));
  await copy('COPY . .');
  const modeOf = (path: string): number => statSync(join(folder, 'copy', path)).mode & 0o777;
  expect([modeOf('config'), modeOf('config/app.yml')]).toEqual([0o750, 0o777]);
  expect(readlinkSync(join(folder, 'copy/link'))).toBe('config/app.yml');
});

test('an ignored file changes the hash only if the build gets it', async () => {
  const hashWith = async (files: Record<string, string>): Promise<string> => {
    writeFiles(app, files);
    return (await hashBuildContext(join(app, 'Dockerfile'))).hash;
  };
  const first = await hashWith({ Dockerfile: 'FROM a\nCOPY config target ./\n' });
  expect(await hashWith({ 'config/master.key': 'other' })).toBe(first);
  expect(await hashWith({ 'target/app.jar': 'new' })).not.toBe(first);
});
