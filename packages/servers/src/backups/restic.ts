import { join } from 'node:path';
import { withoutUrlSecrets } from '@muster/core/data/restic-env';
import type { ResticVariables } from '@muster/core/data/restic-env';
import { sftpScript } from '@muster/data/scripts/sftp-script';
import { runProgram } from '@muster/systemd/programs/run-program';
import runRestic from './run-restic.sh' with { type: 'text' };

interface ResticOptions {
  /** The default is short, because restic retries an unreachable storage for 15 minutes. */
  readonly seconds?: number;
  readonly input?: readonly string[] | AsyncIterable<Uint8Array>;
  /**
   * With `archive`, the input is a backup of the cluster, of which nothing is saved if it breaks
   * off. With `manifest`, the output is one, of which only the manifest is returned.
   */
  readonly mode?: 'plain' | 'archive' | 'manifest';
}

/** Runs restic, and returns its output. @throws {ResticError} */
export type Restic = (args: readonly string[], options?: ResticOptions) => Promise<string>;

/** The message has restic's reason without any secret, because readers and webhooks get it. */
export class ResticError extends Error {
  readonly isTimeout: boolean;

  constructor(message: string, isTimeout: boolean) {
    super(message);
    this.isTimeout = isTimeout;
  }
}

const timeoutStatus = 124;
const maxReasonLength = 600;

/** @param state - musterd's state directory, which gets restic's cache */
export function openRestic(variables: ResticVariables, state: string, signal: AbortSignal): Restic {
  const env = {
    PATH: '/usr/local/bin:/usr/bin:/bin',
    HOME: '/root',
    ...variables,
    RESTIC_CACHE_DIR: join(state, 'restic'),
  };
  const script = ['bash', '--norc', '-c', `${sftpScript}\n${runRestic}`, 'run-restic'];
  return async (args, { seconds = 30, input, mode = 'plain' } = {}) => {
    const command = ['timeout', '-k', '10', `${seconds}`, ...script, mode, ...args];
    const { status, stdout, stderr } = await runProgram(command, {
      env,
      input,
      signal,
      timeoutMs: Infinity,
    });
    if (status === 0) return stdout;
    const isTimeout = status === timeoutStatus;
    const outcome = isTimeout ? `has not ended within ${seconds} s` : 'has failed';
    throw new ResticError(
      `restic ${args[0]} ${outcome}: ${reasonIn(stderr, variables)}`,
      isTimeout,
    );
  };
}

function reasonIn(stderr: string, variables: ResticVariables): string {
  let text = withoutUrlSecrets(stderr);
  for (const [name, value] of Object.entries(variables))
    if (/KEY|PASSWORD|SECRET|TOKEN|SAS/.test(name) && value.length > 5)
      text = text.replaceAll(value, '***');
  const lines = text.split('\n').map((line) => line.trim());
  // The lines of restic's retries differ only in a duration.
  const distinct = new Map(lines.map((line) => [line.replace(/[\d.]+m?s\b/g, ''), line]));
  return [...distinct.values()].filter(Boolean).join('; ').slice(0, maxReasonLength) || 'no answer';
}
