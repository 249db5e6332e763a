import { credentialsCreatedAtStart } from './made-at-start.ts';

test.each([
  ['ExecStartPre=fetch FILE\nExecStart=app FILE', true],
  ['ExecStartPre=fetch FILE\n[Container]\nEnvironmentFile=FILE', true],
  ['ExecStartPre=check FILE\nEnvironmentFile=FILE', false],
  ['ExecStartPre=check FILE\nLoadCredential=db', false],
  ['ExecStartPre=docker pull app\nExecStart=docker run -v FILE:/db app', false],
  ['ExecStart=sh -c "fetch >FILE"', true],
  ['ExecStart=fetch --output=FILE', true],
  ['ExecStart=/bin/install -m 600 /srv/db FILE', true],
  ['ExecStart=/bin/install -m 600 FILE /srv/db', false],
  ['ExecStart=sh -c "cat FILE >/srv/db"', false],
  ['EnvironmentFile=FILE\n[Unit]\nRequires=fetch.service', true],
  ['LoadCredential=db:FILE\n[Unit]\nWants=fetch.service', true],
  ['LoadCredential=db\n[Unit]\nRequires=fetch.service', false],
  ['ExecStart=app FILE\n[Unit]\nRequires=docker.service', false],
  ['EnvironmentFile=FILE\n[Unit]\nWants=network-online.target', false],
])('the start of %j may create the file: %s', (lines, expected) => {
  const text = `[Service]\n${lines.replaceAll('FILE', '/run/credstore/db')}\n`;
  expect(credentialsCreatedAtStart('a.service', text).has('db')).toBe(expected);
});
