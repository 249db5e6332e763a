import { firstWordOnly, hideCredentials } from './hide-credentials.ts';

test.each([
  ['cannot reach https://token@a.test/x', 'cannot reach https://***@a.test/x'],
  ['"postgres://kim:p@s/s@db/x" is wrong', '"postgres://***@db/x" is wrong'],
  ['https://kim:a/b@a.test', 'https://***@a.test'],
  ['cannot get https://a.test/a?token=b&c=d: 404', 'cannot get https://a.test/a?***: 404'],
  ['"postgres://db/x?password=a:b" is wrong', '"postgres://db/x?***" is wrong'],
  ['Files=https://a.test/a?to=https://b&sig=c:/srv/a', 'Files=https://a.test/a?***:/srv/a'],
  ['redis://:password@cache', 'redis://***@cache'],
  [`no machine is "muster1_${'a'.repeat(64)}_b"`, 'no machine is "muster1_***"'],
])('%s becomes %s', (text, hidden) => {
  expect(hideCredentials(text)).toBe(hidden);
});

test.each([
  'ssh://git@a.test:22/x',
  'https://a.test:8443/@scope/x',
  'https://a.test/web@1',
  'did you mean https://a.test/x?',
  'it begins with muster1_ and has 105 characters',
])('%s stays', (text) => {
  expect(hideCredentials(text)).toBe(text);
});

test.each([
  ['/bin/db --password=a', '/bin/db ...'],
  ['admin:sesame', 'admin:...'],
  ['https://a.test', 'https://a.test'],
])('%s is cut to %s', (text, cut) => {
  expect(firstWordOnly(text)).toBe(cut);
});
