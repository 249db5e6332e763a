import { projectBackupVariables } from './backup-secret.ts';
import {
  assertBackupStorageVariables,
  formatResticEnv,
  parseResticEnv,
  resticLocationOf,
} from './restic-env.ts';

test('the file is read as a shell reads it, and written back without a loss', () => {
  const text = `\uFEFF# keys\r\nexport A=a#b # c\r\n\nB='$x\ny\\'\n C="it's \\$1"\nD=`;
  const variables = { A: 'a#b', B: '$x\ny\\', C: "it's $1", D: '' };
  expect(parseResticEnv(text)).toEqual(variables);
  expect(parseResticEnv(formatResticEnv(variables))).toEqual(variables);
});

test.each(['B=$A', 'B="$(cat x)"', 'B=two words', "B='open", 'B = b', 'B=a;b'])(
  '%s is refused with its line',
  (line) => expect(() => parseResticEnv(`A='a\n'\n${line}\n`)).toThrow(/^line 3 is no plain/),
);

test.each([
  ['/mnt/backups', 'is a directory'],
  ['s3:host/bucket', 'lacks AWS_ACCESS_KEY_ID= and AWS_SECRET_ACCESS_KEY='],
  ['sftp:host:path', 'lacks SFTP_KEY= and SFTP_HOST_KEY='],
  ['rest:https://kim:sesame@host/', 'is also in RESTIC_REPOSITORY='],
])('%s with only a password is refused', (RESTIC_REPOSITORY, message) => {
  const variables = { RESTIC_REPOSITORY, RESTIC_PASSWORD: 'sesame' };
  expect(() => assertBackupStorageVariables(variables)).toThrow(message);
});

test.each([
  ['rest:https://kim:p@ss@host/', 'rest:https://host', 'project-shop'],
  ['s3:host/bucket', 's3:host/bucket', '/project-shop'],
  ['sftp:kim@host:', 'sftp:kim@host:', 'project-shop'],
  ['b2:bucket', 'b2:bucket', ':/project-shop'],
])('%s is shown as %s, and has the projects below it', (RESTIC_REPOSITORY, shown, suffix) => {
  const variables = { RESTIC_REPOSITORY };
  expect(resticLocationOf(variables)).toBe(shown);
  expect(projectBackupVariables({ variables, projectsKey: 'k' }, 'shop')).toMatchObject({
    RESTIC_REPOSITORY: RESTIC_REPOSITORY + suffix,
  });
});
