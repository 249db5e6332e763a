import type { Server, Socket } from 'node:net';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { PassThrough, Readable } from 'node:stream';
import type { Writable } from 'node:stream';
import { spawn } from 'node:child_process';
import type { ExecOutput, ExecRequest, TerminalSize } from '@muster/core/interfaces/exec';
import { SystemdUnavailableError } from '@muster/core/runtime/errors';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import { escapeSpecifiers } from '../files/lease-binding.ts';
import { commandTimeoutMs, runProgram, startProgram } from '../programs/run-program.ts';
import type { ExecDependencies } from './run-units.ts';
import { readErrorOutput } from '../manager/journalctl.ts';

/** How long to wait for output after the end, since another process may keep the socket open. */
const lastOutputMs = 5_000;

const names = [
  ['stdin', 'StandardInput'],
  ['stdout', 'StandardOutput'],
  ['stderr', 'StandardError'],
] as const;

/** Removes the sockets of a run, which a musterd that has crashed leaves behind. */
export function removeExecSockets(directory: string): void {
  for (const [name] of names) rmSync(join(directory, name), { force: true });
}

/** Carries the input and output of a command, with backpressure: it buffers only a few chunks. */
export class ExecStdioStreams {
  readonly #input = new PassThrough();
  readonly #output = new Readable({ objectMode: true, highWaterMark: 4, read: () => this.#flow() });
  readonly #sources = new Set<Readable>();
  readonly #sinks: Writable[] = [];
  readonly #servers: Server[] = [];
  readonly #writers = new Set<() => void>();
  readonly #onEnd: () => void;
  #takesInput = true;
  #isAbandoned = false;
  /** Closes silent outputs. It runs from the end of the command until all output has been read. */
  #silence: NodeJS.Timeout | undefined;

  /** @param onEnd - called when an output stream closes, which suggests that the command ended */
  constructor(onEnd: () => void) {
    this.#onEnd = onEnd;
  }

  get output(): AsyncIterable<ExecOutput> {
    return this.#output;
  }

  /**
   * Opens the three sockets, and returns the lines with which a service connects to them.
   * @param beforeInput - awaited before any input is written to the socket
   */
  async listen(
    directory: string,
    beforeInput: (socket: Socket) => Promise<void>,
  ): Promise<string[]> {
    for (const [name] of names) {
      // systemd shuts down the direction that the command does not need.
      const server = createServer({ allowHalfOpen: name === 'stdin' }, (socket) =>
        name === 'stdin'
          ? this.feed(socket, () => beforeInput(socket))
          : this.collect(name, socket),
      );
      this.#servers.push(server);
      await once(server.listen(join(directory, name)), 'listening');
      server.on('error', () => undefined);
    }
    return names.map(([name, option]) => `${option}=file:${escapeSpecifiers(directory)}/${name}`);
  }

  /** Pipes the input to `sink`. If a service has several commands, only the first one gets it. */
  feed(sink: Writable, before?: () => Promise<void>): void {
    sink.on('error', () => this.dropInput());
    const isEmpty = this.#input.writableEnded && this.#input.readableLength === 0;
    if (this.#sinks.push(sink) > 1) sink.end();
    else if (before === undefined || isEmpty) this.#input.pipe(sink);
    else void before().then(() => this.#input.pipe(sink));
  }

  collect(stream: ExecOutput['stream'], source: Readable): void {
    this.#sources.add(source);
    source.on('data', (data: Buffer) => {
      if (!this.#isAbandoned && !this.#output.push({ stream, data })) source.pause();
    });
    source.on('error', () => source.destroy());
    source.on('close', () => {
      this.#sources.delete(source);
      this.#endIfRead();
      this.#onEnd();
    });
  }

  write(data: Uint8Array): Promise<void> {
    return new Promise((resolve) => {
      if (!this.#takesInput) return resolve();
      this.#writers.add(resolve);
      this.#input.write(data, () => {
        this.#writers.delete(resolve);
        resolve();
      });
    });
  }

  endInput(): void {
    if (this.#takesInput) this.#input.end();
    this.#takesInput = false;
  }

  /** Discards further input without sending an end of file to the command. */
  dropInput(): void {
    this.#takesInput = false;
    for (const resolve of this.#writers) resolve();
    this.#writers.clear();
  }

  /** Throws all further output away, so that the command does not hang in a write. */
  abandon(): void {
    this.#isAbandoned = true;
    this.#output.push(null);
    this.#flow();
  }

  /** Has to be called when the command has ended. The rest of its output can still be read. */
  close(): void {
    this.dropInput();
    for (const sink of this.#sinks) sink.destroy();
    for (const server of this.#servers) server.close();
    this.#silence = setInterval(() => {
      for (const source of this.#sources) {
        // Defer the check: after a stall of musterd, timers fire before pending reads are handled.
        if (!source.isPaused()) setImmediate(() => source.isPaused() || source.destroy());
      }
    }, lastOutputMs).unref();
    this.#endIfRead();
  }

  #flow(): void {
    this.#silence?.refresh();
    for (const source of this.#sources) source.resume();
  }

  #endIfRead(): void {
    if (this.#silence === undefined || this.#sources.size > 0) return;
    clearInterval(this.#silence);
    this.#silence = undefined;
    this.#output.push(null);
  }
}

export function stdinKeeperScopeName(copy: string): string {
  return `${parseUnitName(copy).prefix}-input.scope`;
}

/**
 * Keeps a command's input socket open in a process outside musterd. If musterd crashes, the command
 * then waits to be stopped, and does not mistake truncated input for complete. The real end of the
 * input still arrives, because it is a shutdown(2). Never rejects.
 */
export function keepInputSocketOpen(
  { manager, env, log }: ExecDependencies,
  copy: string,
  socket: Socket,
): Promise<void> {
  const scope = stdinKeeperScopeName(copy);
  const args = [`--${manager}`, '--scope', '--quiet', '--collect', `--unit=${scope}`];
  const command = ['systemd-run', ...args, '/bin/sh', '-c', 'exec sleep infinity >&-'];
  const child = startProgram(command, { env, stdio: ['ignore', 'pipe', 'ignore', socket] });
  child.unref();
  child.on('exit', (status) => {
    if (status) log.warn({ unit: copy, status }, 'systemd-run cannot hold the input of a run open');
  });
  // The helper process closes its output as soon as it is in its own scope.
  return new Promise((resolve) => {
    child.on('error', () => resolve());
    child.stdout?.on('close', resolve).resume();
  });
}

export interface PseudoTerminal {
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
  { manager, env, clock, units }: ExecDependencies,
  holder: string,
  first: NonNullable<ExecRequest['terminal']>,
  streams: ExecStdioStreams,
): Promise<PseudoTerminal> {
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
