import { mayHoldSecret } from './content-checks.ts';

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
