import { execFile } from 'node:child_process';
import { MusterError } from '@muster/core';
import type { Environment } from '../files/locations.ts';

/** podman refuses a file, or cannot provide an image. */
export class PodmanError extends MusterError {
  readonly code = 'podman';
}

export interface CommandResult {
  /** null: it could not be started, or was killed. `stderr` then says so. */
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface CommandOptions {
  readonly env: Environment;
  /** 0: no limit. Default: 30 s. */
  readonly limitMs?: number;
  readonly signal?: AbortSignal;
}

/** Runs a program to its end, without a shell. */
export function runCommand(
  [program = '', ...args]: readonly string[],
  { env, limitMs = 30_000, signal }: CommandOptions,
): Promise<CommandResult> {
  // systemd would take the program's messages on this socket for those of musterd.
  const options = { env: { ...env, NOTIFY_SOCKET: undefined }, timeout: limitMs, signal };
  return new Promise((resolve) => {
    if (signal?.aborted === true) return resolve({ status: null, stdout: '', stderr: 'canceled' });
    execFile(program, args, { ...options, killSignal: 'SIGKILL' }, (error, stdout, stderr) => {
      const code = error === null ? 0 : error.code;
      if (typeof code === 'number') return resolve({ status: code, stdout, stderr });
      // The message of the error is not used, because arguments may contain a password.
      const why = error?.killed === true ? 'it took too long' : (code ?? error?.signal);
      resolve({ status: null, stdout, stderr: `cannot run ${program}: ${why}` });
    });
  });
}
