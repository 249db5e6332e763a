import { runProgramOrThrow } from './run-program.ts';

test('a program has no timeout, because a restore may copy from a slow disk', async () => {
  jest.useFakeTimers();
  try {
    const output = runProgramOrThrow('echo', 'copied');
    jest.advanceTimersByTime(24 * 3_600_000);
    expect(await output).toBe('copied');
  } finally {
    jest.useRealTimers();
  }
});

test('the error has the command and what the program wrote', async () => {
  await expect(runProgramOrThrow('sh', '-c', 'echo full >&2; exit 1')).rejects.toMatchObject({
    code: 'program',
    message: 'sh -c echo full >&2; exit 1 failed: full',
  });
});
