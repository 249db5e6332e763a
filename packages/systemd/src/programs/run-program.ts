import { spawn } from 'node:child_process';
import type { ChildProcess, ChildProcessByStdio, SpawnOptions } from 'node:child_process';
import { pipeline, Readable } from 'node:stream';
import { errorCodeOf } from '@muster/core/runtime/errors';

/** A child process without input, whose standard output and standard error are pipes. */
export type PipedProcess = ChildProcessByStdio<null, Readable, Readable>;

export interface ProgramOptions extends Pick<SpawnOptions, 'env' | 'cwd' | 'uid' | 'gid'> {
  /** The program is killed with SIGKILL after this time. Infinity means no timeout. */
  readonly timeoutMs: number;
  /** An abort sends SIGTERM to the program, and returns without waiting for its exit. */
  readonly signal?: AbortSignal | undefined;
  /** An open file that the program inherits as its file descriptor 3. */
  readonly sharedFd?: number;
  /** The standard input. If it throws, the program sees an ordinary end of its input. */
  readonly input?: Iterable<string> | AsyncIterable<Uint8Array> | undefined;
}

export interface ProgramResult {
  /** The exit status. Null if the program could not be started, was killed or was canceled. */
  readonly status: number | null;
  /** The signal that killed the program, which is SIGKILL after a timeout. */
  readonly signal: NodeJS.Signals | null;
  /**
   * Why the program was not started (such as ENOENT) or was stopped early: ETIMEDOUT, ABORT_ERR, or
   * ENOBUFS for more than 64 MiB of output. Null if the program ended by itself.
   */
  readonly errorCode: string | null;
  readonly stdout: string;
  readonly stderr: string;
  /**
   * The text for an error message: `stderr` if there is an exit status, or else the reason why
   * there is none. The reason omits the arguments, because they may contain a password.
   */
  readonly errorText: string;
}

/** The timeout for a short command of podman or systemd. */
export const commandTimeoutMs = 30_000;

const maxOutputLength = 64 * 1024 ** 2;

/**
 * Starts a program without a shell. Its environment is `options.env`, or that of this process, but
 * never has NOTIFY_SOCKET: systemd would take the child's messages there for those of musterd.
 */
export function startProgram(
  command: readonly string[],
  options: Omit<SpawnOptions, 'stdio'> & { readonly stdio?: never },
): PipedProcess;
export function startProgram(command: readonly string[], options: SpawnOptions): ChildProcess;
export function startProgram(
  [program = '', ...args]: readonly string[],
  // oxlint-disable-next-line node/no-process-env -- the same default as in `spawn`
  { env = process.env, stdio = ['ignore', 'pipe', 'pipe'], ...options }: SpawnOptions,
): ChildProcess {
  return spawn(program, args, { ...options, stdio, env: { ...env, NOTIFY_SOCKET: undefined } });
}

/** Starts a program like `startProgram`, and collects its output until it ends. Never rejects. */
export async function runProgram(
  command: readonly string[],
  options: ProgramOptions,
): Promise<ProgramResult> {
  const output = { stdout: '', stderr: '' };
  if (options.signal?.aborted === true)
    return { ...output, status: null, signal: null, errorCode: 'ABORT_ERR', errorText: 'canceled' };
  const exit = await collectOutput(command, options, output).catch((error: unknown) => {
    return { status: null, signal: null, errorCode: errorCodeOf(error) };
  });
  const why = exit.errorCode === 'ETIMEDOUT' ? 'it took too long' : (exit.errorCode ?? exit.signal);
  const errorText = exit.status === null ? `cannot run ${command[0]}: ${why}` : output.stderr;
  return { ...output, ...exit, errorText };
}

/** Appends the program's output to `output`. Rejects if the start fails or the signal aborts. */
function collectOutput(
  command: readonly string[],
  { timeoutMs, sharedFd, input, ...options }: ProgramOptions,
  output: { stdout: string; stderr: string },
): Promise<Pick<ProgramResult, 'status' | 'signal' | 'errorCode'>> {
  return new Promise((resolve, reject) => {
    const shared = sharedFd === undefined ? [] : [sharedFd];
    const child = startProgram(command, {
      ...options,
      stdio: [input === undefined ? 'ignore' : 'pipe', 'pipe', 'pipe', ...shared],
    });
    // A program may end without reading its input, and its status says whether that is a failure.
    if (input && child.stdin) pipeline(Readable.from(input), child.stdin, () => undefined);
    let killReason: string | null = null;
    // A process that the program has left behind could keep the pipes open forever.
    const stopReading = (): void => {
      clearTimeout(timer);
      child.stdout?.destroy();
      child.stderr?.destroy();
    };
    const kill = (reason: string): void => {
      killReason ??= reason;
      stopReading();
      child.kill('SIGKILL');
    };
    const timer = timeoutMs === Infinity ? undefined : setTimeout(kill, timeoutMs, 'ETIMEDOUT');
    for (const name of ['stdout', 'stderr'] as const) {
      child[name]?.setEncoding('utf8').on('data', (text: string) => {
        output[name] += text;
        if (output[name].length > maxOutputLength) kill('ENOBUFS');
      });
    }
    child.on('error', (error) => {
      stopReading();
      reject(error);
    });
    child.on('close', (status, signal) => {
      clearTimeout(timer);
      // A program that had exited before its timeout keeps its exit status.
      if (status !== null && killReason !== 'ENOBUFS') resolve({ status, signal, errorCode: null });
      else resolve({ status: null, signal, errorCode: killReason });
    });
  });
}
