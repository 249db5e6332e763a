import { Socket } from 'node:net';
import { succeeds } from '@muster/core/runtime/errors';
import { formatTimeSpan } from '@muster/core/text/time-span';
import type { Environment } from '@muster/host/config/config-sources';
import { startProgram } from '@muster/systemd/programs/run-program';
import { toShortLine } from './short-line.ts';

export interface ShellCommandResult {
  /** The exit status. Null if the command was killed, timed out or could not be started. */
  readonly status: number | null;
  /** How the command ended, as words that can follow its name, such as "ended with status 1". */
  readonly text: string;
}

/** How long to wait for stderr to close after the exit. A leftover child may keep it open. */
const outputWaitMs = 100;
/** Limits the collected stderr. Only its beginning is shown anyway. */
const maxOutput = 4096;

/**
 * Runs a configured shell command, and kills it with its children after `timeoutMs`. The command
 * does not keep musterd from exiting. Never rejects.
 */
export function runShellCommand(
  command: string,
  timeoutMs: number,
  env: Environment,
): Promise<ShellCommandResult> {
  return new Promise<ShellCommandResult>((resolve, reject) => {
    const child = startProgram(['/bin/sh', '-c', command], {
      env,
      detached: true,
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    child.on('error', reject).unref();
    const { pid, stderr } = child;
    if (pid === undefined) return;
    if (stderr instanceof Socket) stderr.unref();
    let output = '';
    stderr?.setEncoding('utf8').on('data', (text: string) => {
      if (output.length < maxOutput) output += text;
    });
    const timer = setTimeout(() => {
      // This fails if the process group has already exited.
      succeeds(() => process.kill(-pid, 'SIGKILL'));
      resolve({ status: null, text: `did not end within ${formatTimeSpan(timeoutMs)}` });
    }, timeoutMs).unref();
    child.on('exit', (status, signal) => {
      clearTimeout(timer);
      const how = `ended with ${signal ?? `status ${status}`}`;
      const end = (): void => {
        const said = toShortLine(output);
        resolve({ status, text: said === '' ? how : `${how}: ${said}` });
      };
      child.on('close', end);
      setTimeout(end, outputWaitMs).unref();
    });
  }).catch((error: unknown) => ({
    status: null,
    text: `could not be started: ${toShortLine(error)}`,
  }));
}
