import type { Readable } from 'node:stream';
import type { Environment } from '../files/locations.ts';
import { startProgram } from '../programs/run-program.ts';

const maxErrorOutputLength = 4_096;

interface Journalctl {
  readonly stdout: Readable;
  /** Resolves with the start of the standard error, when that is closed. */
  readonly errorOutput: Promise<string>;
  /** Resolves with the exit status, and a phrase that says how the process ended. */
  readonly ended: Promise<{ readonly status: number | null; readonly reason: string }>;
  /** Terminates the process if it is still running. */
  readonly kill: () => void;
}

/** Returns the environment in which systemctl and journalctl use neither colours nor a pager. */
export function plainOutputEnvironment(env: Environment): Environment {
  return { ...env, SYSTEMD_COLORS: '0', SYSTEMD_PAGER: '' };
}

/** Starts journalctl for a caller that streams its output. An abort of `signal` terminates it. */
export function startJournalctl(
  args: readonly string[],
  env: Environment,
  signal: AbortSignal,
): Journalctl {
  const child = startProgram(['journalctl', ...args], { env: plainOutputEnvironment(env) });
  const kill = (): void => {
    signal.removeEventListener('abort', kill);
    // Without a pid the start has failed, and the signal could reach our own process group.
    if (child.pid !== undefined) child.kill('SIGTERM');
  };
  signal.addEventListener('abort', kill);
  const ended: Journalctl['ended'] = new Promise((resolve) => {
    child.once('error', (error) => resolve({ status: null, reason: error.message }));
    child.once('close', (status, killedBy) =>
      resolve({ status, reason: `it ended with ${killedBy ?? `status ${status}`}` }),
    );
  });
  return { stdout: child.stdout, errorOutput: readErrorOutput(child.stderr), ended, kill };
}

/** Reads a program's standard error to its end, and returns about the first 4 KiB as text. */
export async function readErrorOutput(stderr: Readable): Promise<string> {
  let text = '';
  for await (const piece of stderr.setEncoding('utf8'))
    if (text.length < maxErrorOutputLength) text += String(piece);
  return text;
}
