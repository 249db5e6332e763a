import { constants } from 'node:os';
import { CommandFailedError } from '../args/errors.ts';

const fromTerminal = ['SIGINT', 'SIGQUIT'] as const;
const fromOthers = ['SIGTERM', 'SIGHUP'] as const;

/**
 * Runs ssh on the standard streams of this program.
 * @returns the exit status of the remote command, 255 if ssh itself failed, or 128 and the number
 *   of the signal that ended ssh
 * @throws {CommandFailedError} if ssh cannot be started
 */
export function runSsh(args: readonly string[]): Promise<number> {
  // node:child_process is loaded on demand, because few commands need it.
  const { spawn } = process.getBuiltinModule('node:child_process');
  const child = spawn('ssh', args, { stdio: 'inherit' });
  // The terminal sends these signals to ssh as well. This program has to outlive ssh to return its
  // status.
  const ignore = (): void => {};
  const forward = (signal: NodeJS.Signals): void => void child.kill(signal);
  for (const signal of fromTerminal) process.on(signal, ignore);
  for (const signal of fromOthers) process.on(signal, forward);
  return new Promise<number>((resolve, reject) => {
    child.once('error', (cause: NodeJS.ErrnoException) => {
      const why = cause.code === 'ENOENT' ? 'there is no program ssh in PATH' : cause.message;
      reject(new CommandFailedError(`cannot run ssh: ${why}`, { cause }));
    });
    child.once('exit', (status, signal) => {
      resolve(status ?? 128 + (signal === null ? 0 : constants.signals[signal]));
    });
  }).finally(() => {
    for (const signal of fromTerminal) process.off(signal, ignore);
    for (const signal of fromOthers) process.off(signal, forward);
  });
}
