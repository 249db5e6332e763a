import { spawn } from 'node:child_process';
import { killSsh, SshStream } from './ssh-stream.ts';

test('an ssh that could not be started gets no signal, which could reach the process group', async () => {
  const child = spawn('/nonexistent/ssh', { stdio: ['pipe', 'pipe', 'pipe'] });
  const kill = jest.fn(() => true);
  child.kill = kill;
  const stream = new SshStream(child, { skipTo: null });
  killSsh(child);
  stream.destroy();
  await new Promise((resolve) => child.once('close', resolve));
  expect(kill).not.toHaveBeenCalled();
});
