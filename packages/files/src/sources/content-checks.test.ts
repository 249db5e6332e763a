import { hasResticPassword, mayHoldSecret } from './content-checks.ts';

test.each([
  ['key.json', '{"private_key": "-----BEGIN PRIVATE KEY-----\\nabc"}', true],
  ['key', '# created today\nAGE-SECRET-KEY-1ABC', true],
  ['prod.env', 'A=1', true],
  ['db/env', 'A=1', true],
  ['.env.local', 'A=1', true],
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
