import { fetchInvocationLog, indentLogLines } from './invocation-log.ts';

test("the lines under a failure leave out systemd's messages and podman's events", async () => {
  const entries = [
    { SYSLOG_IDENTIFIER: 'systemd', _PID: '1', MESSAGE: 'Starting' },
    { SYSLOG_IDENTIFIER: 'db', _PID: '7', MESSAGE: 'no such column' },
    { SYSLOG_IDENTIFIER: 'podman', _PID: '8', PODMAN_EVENT: 'died', MESSAGE: 'container died' },
  ];
  async function* journal(): AsyncGenerator<Uint8Array> {
    for (const entry of entries)
      yield Buffer.from(`${JSON.stringify({ ...entry, INVOCATION_ID: 'i' })}\n`);
  }
  const invocation = { unit: 'db.service', machine: 'm', invocationId: 'i' };
  expect(await fetchInvocationLog({ journal }, invocation)).toEqual(['db[7]: no such column']);
});

test('a stack trace does not push its error out of the lines', async () => {
  const frames = Array.from({ length: 12 }, (_, i) => `    at load (loader.js:${i})`);
  async function* journal(): AsyncGenerator<Uint8Array> {
    for (const MESSAGE of ['Error: no express', ...frames, 'Node.js'])
      yield Buffer.from(`${JSON.stringify({ MESSAGE, _COMM: 'node', INVOCATION_ID: 'i' })}\n`);
  }
  const invocation = { unit: 'web.service', machine: 'm', invocationId: 'i' };
  expect(await fetchInvocationLog({ journal }, invocation)).toEqual(
    ['Error: no express', frames[0], 'Node.js'].map((line) => `node: ${line}`),
  );
});

test('the properties of an error of Node.js do not push it out of the lines', async () => {
  const error = ["Error: Cannot find module 'pg'", '    at load (loader.js:1) {'];
  const rest = ["  code: 'MODULE_NOT_FOUND',", '  requireStack: [', '  ]', '}', 'Node.js v20.19.2'];
  async function* journal(): AsyncGenerator<Uint8Array> {
    for (const MESSAGE of ['  throw err;', ...error, ...rest])
      yield Buffer.from(`${JSON.stringify({ MESSAGE, _COMM: 'node', INVOCATION_ID: 'i' })}\n`);
  }
  const invocation = { unit: 'web.service', machine: 'm', invocationId: 'i' };
  expect(await fetchInvocationLog({ journal }, invocation, 2)).toEqual(
    error.map((line) => `node: ${line}`),
  );
});

test('a full heap gets its hint, although a long native stack trace follows', async () => {
  const error = 'FATAL ERROR: Reached heap limit Allocation failed - JavaScript heap out of memory';
  const frames = Array.from({ length: 14 }, (_, i) => `${i + 1}: 0xb8d0a3 [node]`.padStart(19));
  async function* journal(): AsyncGenerator<Uint8Array> {
    for (const MESSAGE of [error, '----- Native stack trace -----', ...frames])
      yield Buffer.from(`${JSON.stringify({ MESSAGE, _COMM: 'node', INVOCATION_ID: 'i' })}\n`);
  }
  const invocation = { unit: 'web.service', machine: 'm', invocationId: 'i' };
  const shown = indentLogLines(await fetchInvocationLog({ journal }, invocation, 5));
  expect(shown[0]).toBe(`  node: ${error}`);
  expect(shown.join('\n')).toContain('--max-old-space-size');
});

test.each([
  ["Error: EROFS: read-only file system, rmdir '/srv/shop/dist'", true],
  ["OSError: [Errno 30] Read-only file system: 'uploads'", true],
  ['SqliteError: attempt to write a readonly database', true],
  ['sqlite3.OperationalError: unable to open database file', true],
  ['error: cannot execute INSERT in a read-only transaction', false],
])('%s gets the hint about the read-only folder: %s', (line, isHinted) => {
  expect(indentLogLines([line]).join('\n').includes('StateDirectory=NAME')).toBe(isHinted);
});
