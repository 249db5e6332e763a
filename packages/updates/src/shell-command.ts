import { Socket } from 'node:net';
import { formatTimeSpan } from '@muster/core';
import type { Environment } from '@muster/host';
import { startProgram } from '@muster/systemd';
import { phrase } from './phrase.ts';

export interface CommandEnd {
  /** null: it did not end by itself. */
  readonly status: number | null;
  /** How it ended, as a phrase that follows the name of the command. */
  readonly text: string;
}

/** A process that the command has left behind may keep its error output open. */
const outputWaitMs = 100;
/** A message may arrive in pieces. Only its beginning is shown, so later ones are not kept. */
const maxOutput = 4096;

/**
 * Runs a command of the configuration, and kills it with its children after `timeoutMs`. musterd can
 * end while it runs. Never rejects.
 */
export function runShellCommand(
  command: string,
  timeoutMs: number,
  env: Environment,
): Promise<CommandEnd> {
  return new Promise<CommandEnd>((resolve, reject) => {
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
      killGroup(pid);
      resolve({ status: null, text: `did not end within ${formatTimeSpan(timeoutMs)}` });
    }, timeoutMs).unref();
    child.on('exit', (status, signal) => {
      clearTimeout(timer);
      const how = `ended with ${signal ?? `status ${status}`}`;
      const end = (): void => {
        const said = phrase(output);
        resolve({ status, text: said === '' ? how : `${how}: ${said}` });
      };
      child.on('close', end);
      setTimeout(end, outputWaitMs).unref();
    });
  }).catch((error: unknown) => ({ status: null, text: `could not be started: ${phrase(error)}` }));
}

function killGroup(pid: number): void {
  try {
    process.kill(-pid, 'SIGKILL');
  } catch {
    // It has just ended.
  }
}
