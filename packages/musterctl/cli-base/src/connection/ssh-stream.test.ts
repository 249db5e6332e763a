import { spawn } from 'node:child_process';
import { killSsh, SshStream } from './ssh-stream.ts';

test('an ssh that could not be started gets no signal, which could reach the process group', async () => {
  const child = spawn('/nonexistent/ssh', { stdio: ['pipe', 'pipe', 'pipe'] });
  const kill = jest.fn(() => true);
  child.kill = kill;
  const stream = new SshStream([() => child], { skipTo: null });
  killSsh(child);
  stream.destroy();
  await new Promise((resolve) => child.once('close', resolve));
  expect(kill).not.toHaveBeenCalled();
});

test('if ssh fails before any response, the next one gets the same input', async () => {
  const start = (script: string) => () => spawn('sh', ['-c', script], { stdio: 'pipe' });
  const stream = new SshStream([start('read line; exit 255'), start('head -n 1')], {
    skipTo: null,
  });
  stream.write('hello\n');
  expect((await stream.toArray()).join('')).toBe('hello\n');
});

test('after a response, a failure is not retried', async () => {
  const start = jest.fn(() => spawn('sh', ['-c', 'echo a; exit 255'], { stdio: 'pipe' }));
  await expect(new SshStream([start, start], { skipTo: null }).toArray()).rejects.toThrow('255');
  expect(start).toHaveBeenCalledTimes(1);
});
