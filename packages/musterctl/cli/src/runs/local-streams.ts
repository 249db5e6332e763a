import { createWriteStream } from 'node:fs';
import type { Writable } from 'node:stream';
import { isatty } from 'node:tty';
import type { RemoteRun } from '@muster/client/remote-run';
import type { ExecRequest, TerminalSize } from '@muster/core/interfaces/exec';

/** How long EOF is delayed. Ctrl-C also closes piped input, and SIGINT must arrive first. */
const signalMs = 50;

/** Returns the size and type of the local terminal, or null unless stdin and stdout are TTYs. */
export function localTerminalInfo(term = ''): NonNullable<ExecRequest['terminal']> | null {
  if (!isatty(0) || !isatty(1)) return null;
  return { ...windowSize(), ...(/^[\w.+-]{1,64}$/.test(term) ? { term } : {}) };
}

/** Enters raw mode and forwards window resizes. @returns a function that undoes both */
export function attachRawTerminal(run: RemoteRun): () => void {
  const resize = (): void => run.resize(windowSize());
  process.stdin.setRawMode(true);
  // Node's raw mode still adds a carriage return to each line feed, which garbles editors.
  const { spawnSync } = process.getBuiltinModule('node:child_process');
  spawnSync('stty', ['-opost'], { stdio: ['inherit', 'ignore', 'ignore'] });
  process.stdout.on('resize', resize);
  // The window may have changed while the run was started.
  resize();
  return () => {
    process.stdout.off('resize', resize);
    process.stdin.setRawMode(false);
  };
}

/** Forwards standard input to the run. On a read error it rejects without sending EOF. */
export async function forwardStdinToRun(run: RemoteRun): Promise<void> {
  for await (const piece of process.stdin) if (Buffer.isBuffer(piece)) await run.write(piece);
  setTimeout(() => run.endInput(), signalMs).unref();
}

/** @returns whether there was any output */
export async function printRunOutput(run: RemoteRun): Promise<boolean> {
  let hasOutput = false;
  const streams = { stdout: unblocked(process.stdout), stderr: unblocked(process.stderr) };
  for await (const { stream, data } of run.output) {
    await new Promise((resolve) => streams[stream].write(data, resolve));
    hasOutput = true;
  }
  return hasOutput;
}

/** Makes terminal writes asynchronous, or a paused terminal would block the keep-alive pings. */
function unblocked(stream: NodeJS.WriteStream & { readonly fd: number }): Writable {
  if (!stream.isTTY) return stream;
  const own = createWriteStream('', { fd: stream.fd, autoClose: false });
  return own.on('error', (error) => {
    own.destroy();
    stream.emit('error', error);
  });
}

/** Falls back to 80x24, because a terminal without a configured size reports 0. */
function windowSize(): TerminalSize {
  return { rows: process.stdout.rows || 24, columns: process.stdout.columns || 80 };
}
