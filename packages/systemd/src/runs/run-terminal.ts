import { spawn } from 'node:child_process';
import { SystemdUnavailableError } from '@muster/core';
import type { ExecRequest, TerminalSize } from '@muster/core';
import { readErrorOutput } from '../manager/journalctl.ts';
import { commandTimeoutMs, runProgram } from '../programs/run-program.ts';
import type { RunStreams } from './run-streams.ts';
import type { RunDependencies } from './run-units.ts';

export interface Terminal {
  /** The unit-file lines that attach a service to the terminal. */
  readonly lines: readonly string[];
  readonly resize: (size: TerminalSize) => void;
}

const openLimitMs = 30_000;

/**
 * Opens a pseudo terminal through systemd-run, because Node cannot. It lasts until the unit
 * `holder` is stopped. The holder's session ends at once, so that the command can control the
 * terminal.
 */
export async function openTerminal(
  { manager, env, clock, units }: RunDependencies,
  holder: string,
  first: NonNullable<ExecRequest['terminal']>,
  streams: RunStreams,
): Promise<Terminal> {
  const args = [`--${manager}`, '--pty', '--quiet', '--collect', `--unit=${holder}`];
  const command = ['--service-type=forking', '/bin/sh', '-c', 'trap "" HUP; sleep infinity &'];
  // In a dumb terminal, systemd-run adds no colours and no title to the output.
  const child = spawn('systemd-run', [...args, ...command], {
    env: { ...env, NOTIFY_SOCKET: undefined, TERM: 'dumb' },
  });
  let problem: string | undefined;
  child.on('error', (error) => (problem = error.message));
  const complaint = readErrorOutput(child.stderr).catch(() => '');
  const isOpen = (): boolean => child.exitCode === null && child.signalCode === null;
  const kill = (): boolean => child.pid !== undefined && child.kill('SIGKILL');
  child.stdout.on('close', kill);
  streams.collect('stdout', child.stdout);
  streams.feed(child.stdin);
  const deadline = clock.monotonic() + openLimitMs;
  while ((await units.ofUnit(holder, 'SubState')) !== 'running') {
    if (!isOpen() || clock.monotonic() > deadline) {
      kill();
      const why = problem ?? ((await complaint).trim() || 'systemd-run does not answer');
      throw new SystemdUnavailableError(`cannot open a terminal (${why}): try --no-tty`);
    }
    await clock.sleep(20, units.closed);
  }
  const path = await units.ofService(holder, 'TTYPath');
  let wanted: TerminalSize = first;
  const apply = async (size: TerminalSize): Promise<void> => {
    // Skip outdated sizes, and a closed terminal, whose path may already belong to another one.
    if (size !== wanted || !isOpen()) return;
    const stty = ['stty', '-F', path, 'rows', `${size.rows}`, 'cols', `${size.columns}`];
    await runProgram(stty, { env, timeoutMs: commandTimeoutMs });
  };
  let applied = apply(first);
  await applied;
  const term = /^[\w.+-]{1,64}$/.exec(first.term ?? '')?.[0] ?? 'xterm';
  return {
    lines: [
      `TTYPath=${path}`,
      'StandardInput=tty-force',
      'StandardOutput=tty',
      'StandardError=tty',
      `Environment=TERM=${term}`,
      // Send SIGHUP too, because an interactive shell ignores SIGTERM.
      'SendSIGHUP=yes',
    ],
    resize: (size) => {
      wanted = size;
      applied = applied.then(() => apply(size));
    },
  };
}
