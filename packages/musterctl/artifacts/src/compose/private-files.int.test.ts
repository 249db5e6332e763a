// needs: git
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { writeFiles } from '@muster/project-files/testing/write-files';
import { describePrivateFiles, findPrivateFiles } from './private-files.ts';

const key = `-----BEGIN PRIVATE KEY-----\n${'A'.repeat(64)}\n`;
let context: string;
beforeEach(() => {
  context = mkdtempSync(join(tmpdir(), 'muster-context-'));
  writeFiles(context, { '.gitignore': '.env\ntarget/\n', '.env.test': 'A=1', 'schema.sql': '' });
  for (const words of ['init -q', 'add -A'])
    execFileSync('git', words.split(' '), { cwd: context });
  writeFiles(context, {
    '.env': 'A=1',
    'plain.env': 'A=1',
    'new.sql': '',
    'config/id.pem': key,
    'target/app.jar': '',
    'target/dump.sql.gz': '',
    'target/migrations/1.sql': '',
    'node_modules/a/test.pem': key,
    'vendor/a/test.pem': key,
  });
});
afterEach(() => rmSync(context, { recursive: true }));

async function find(lines: string, ignored = '', ...flags: string[]): Promise<string> {
  writeFiles(context, { Dockerfile: `FROM a\n${lines}\n`, '.dockerignore': ignored });
  return (await findPrivateFiles({ context, flags })).join(' ');
}

test.each([
  ['COPY . .', '', '.env config/id.pem target/dump.sql.gz'],
  ['COPY target/app.jar /\nADD ./ /app', '.env\nconfig', 'target/dump.sql.gz'],
  ['COPY config/ /config', '', 'config/id.pem'],
  ['COPY config/*.pem .env* /', '', '.env config/id.pem'],
  ['COPY ./config/id.pem .env target/*.jar /', '', ''],
  ['ARG JAR=target/*.jar\nCOPY ${JAR} app.jar', '', ''],
  ['ARG FOLDER=config\nCOPY $FOLDER /', '', 'config/id.pem'],
  ['RUN --mount=type=bind,target=/src make\nCOPY --from=b . .', '', ''],
  ['COPY . .\nFROM b', '', ''],
  ['COPY . .', '!.env\r\n!**/*.pem\r\n!/target/dump.sql.gz\r\n', ''],
  ['COPY . .', '*\n!config\n!target/**', 'config/id.pem target/dump.sql.gz'],
])('%j with the .dockerignore %j would copy %j', async (lines, ignored, expected) => {
  expect(await find(lines, ignored)).toBe(expected);
});

test('the target and the arguments of the build count', async () => {
  const lines = 'FROM a AS web\nARG FOLDER=target\nCOPY $FOLDER /\nFROM b';
  expect(await find(lines, '', '--target=web', '--build-arg=FOLDER=config')).toBe('config/id.pem');
});

test('if git fails, nothing counts as tracked, and .gitignore still names the dumps', async () => {
  writeFiles(context, { '.git/config': '[broken' });
  expect(await find('COPY . .')).toBe('.env .env.test config/id.pem target/dump.sql.gz');
});

test('the refusal names ten files', async () => {
  for (let i = 0; i < 9; i++) writeFiles(context, { [`.env.${i}`]: '' });
  await find('COPY . .');
  expect(await describePrivateFiles('web', { context, flags: [] })).toMatch(
    /^the image of web .*\n(?: {2}\.env.*\n){10} {2}and 2 more\nAdd each .*\.dockerignore, or as !NAME/,
  );
});
