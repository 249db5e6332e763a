import { hasResticPassword, libraryTest, mayHoldSecret, secretKindOf } from './content-checks.ts';

test.each([
  ['key.json', '{"private_key": "-----BEGIN PRIVATE KEY-----\\nabc"}', true],
  ['key', '# created today\nAGE-SECRET-KEY-1ABC', true],
  ['prod.env', 'A=1', true],
  ['db/env', 'A=1', true],
  ['.env.local', 'A=1', true],
  ['config/master.key', 'abc', true],
  ['.env.example', 'A=1', false],
  ['src/env.ts', 'export {};', false],
])('a plan hides the lines of %s with %j: %s', (path, content, isHidden) => {
  expect(mayHoldSecret(path, Buffer.from(content))).toBe(isHidden);
});

test.each([
  ['a.service', 'Environment=RESTIC_PASSWORD=x', true],
  ['compose.yaml', '  - RESTIC_PASSWORD=x', true],
  ['a.sh', '# Set RESTIC_PASSWORD=x first.', false],
  ['a.py', 'RESTIC_PASSWORD = os.environ["A"]', false],
  ['example.env', 'RESTIC_PASSWORD=changeme', false],
])('%s with %j has the password of restic: %s', (path, content, expected) => {
  expect(hasResticPassword(path, Buffer.from(content))).toBe(expected);
});

test.each([
  'AUTH_BYPASS=admin',
  'USE_TOKEN=false',
  'MAX_TOKEN="4096"',
  'SORT_KEY=name',
  'DB_PASSWORD= # fill in',
  'DB_PASSWORD=""',
  'DB_PASSWORD=\nA=b',
  'DB_PASSWORD_FILE=/run/a',
  'API_KEY=${KEY}',
])('%j is a setting', (text) => {
  expect(secretKindOf('prod.env', Buffer.from(text))).toBe('settings');
});

test.each([
  'DB_PASSWORD_PROD=abc',
  'DB_PWD=abc',
  'PGPASSWORD="#abc"',
  'export STRIPE_API_KEY=abc # live',
  'APP_KEY=base64:abc',
  'SECRET_KEY_BASE=1f',
  'AWS_SECRET_ACCESS_KEY=abc',
])('%j is a secret, also after a byte-order mark', (text) => {
  const marked = `\uFEFF${text}`;
  for (const content of [Buffer.from(text), Buffer.from(marked), Buffer.from(marked, 'utf16le')])
    expect(secretKindOf('prod.env', content)).toBe('login');
});

test.each([
  ['.envrc', 'export TOKEN=abc', 'login'],
  ['.envrc', 'use flake', null],
  ['.env~', '', 'login'],
  ['.env-prod', '', 'login'],
  ['api/.env_prod', '', 'login'],
  ['.env-example', '', null],
  ['config/master.key', '', 'login'],
  ['.pypirc', '', 'login'],
  ['.docker/config.json', '', 'login'],
  ['id.pem', `\uFEFF-----BEGIN PRIVATE KEY-----\n${'A'.repeat(64)}`, 'key'],
])('%s with %j is of the kind %s', (path, text, kind) => {
  expect(secretKindOf(path, Buffer.from(text))).toBe(kind);
});

test.each([
  ['vendor/a/key.pem', true],
  ['api/vendor/a/key.pem', true],
  ['web/vendor/bundle/ruby/key.pem', true],
  ['vendor/.env', false],
  ['config/vendor/stripe/key.pem', false],
])('%s belongs to a dependency: %s', (path, expected) => {
  expect(libraryTest([{ path: 'api/vendor/autoload.php' }])(path)).toBe(expected);
});
