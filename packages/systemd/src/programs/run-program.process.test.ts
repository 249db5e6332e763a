import { mkdtemp, open, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { runProgram, startProgram } from './run-program.ts';

const timeoutMs = 20_000;
const shell = (script: string): string[] => ['/bin/sh', '-c', script];

test('returns the exit status and the output of a program that reads an empty input', async () => {
  expect(await runProgram(shell('cat; pwd; echo no >&2; exit 3'), { timeoutMs, cwd: '/' })).toEqual(
    {
      status: 3,
      signal: null,
      errorCode: null,
      stdout: '/\n',
      stderr: 'no\n',
      errorText: 'no\n',
    },
  );
});

test('passes the environment on without NOTIFY_SOCKET', async () => {
  const command = shell('echo "$A ${NOTIFY_SOCKET-unset}"');
  const env = { A: 'a', NOTIFY_SOCKET: '/nonexistent' };
  expect((await runProgram(command, { env, timeoutMs: Infinity })).stdout).toBe('a unset\n');
  expect(await text(startProgram(command, { env }).stdout)).toBe('a unset\n');
});

test.each([
  [['/nonexistent/program', 'password'], 'ENOENT', 'ENOENT'],
  [['/bin/true', 'pass\0word'], 'ERR_INVALID_ARG_VALUE', 'ERR_INVALID_ARG_VALUE'],
  [shell('kill -TERM $$ # password'), null, 'SIGTERM'],
  [['head', '--bytes=70M', '/dev/zero'], 'ENOBUFS', 'ENOBUFS'],
])('says why %j has no exit status, without the arguments', async (command, code, why) => {
  const { status, errorCode, errorText } = await runProgram(command, { timeoutMs });
  expect([status, errorCode, errorText]).toEqual([null, code, `cannot run ${command[0]}: ${why}`]);
});

test('kills a program after the timeout, though its child keeps the output open', async () => {
  const endless = shell("trap '' TERM; (while echo; do sleep 0.1; done) & wait");
  expect(await runProgram(endless, { timeoutMs: 100 })).toMatchObject({
    status: null,
    signal: 'SIGKILL',
    errorCode: 'ETIMEDOUT',
    errorText: 'cannot run /bin/sh: it took too long',
  });
});

test('an abort cancels a running program, and prevents a start', async () => {
  const controller = new AbortController();
  const options = { timeoutMs, signal: controller.signal };
  const running = runProgram(['sleep', '60'], options);
  controller.abort();
  expect(await running).toMatchObject({ status: null, errorCode: 'ABORT_ERR' });
  expect(await runProgram(['true'], options)).toMatchObject({ errorText: 'canceled' });
});

test('shares an open file as descriptor 3', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'muster-program-'));
  const file = await open(join(directory, 'file'), 'w');
  try {
    await runProgram(shell('echo shared >&3'), { timeoutMs, sharedFd: file.fd });
    expect(await readFile(join(directory, 'file'), 'utf8')).toBe('shared\n');
  } finally {
    await file.close();
    await rm(directory, { recursive: true });
  }
});
