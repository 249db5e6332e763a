import { randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { once } from 'node:events';
import { createServer } from 'node:net';
import type { Socket } from 'node:net';
import type { ProbeRequest } from '@muster/core/interfaces/prober';
import type { ProcessExit } from '@muster/core/model/exit-status';
import { SystemdRefusedError, SystemdUnavailableError } from '@muster/core/runtime/errors';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { withTimeout } from '@muster/core/runtime/timeout';
import { parseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import { asString } from '../dbus/dbus-values.ts';
import { jobRemovedMatchRule, ManagerCalls } from '../dbus/manager-calls.ts';
import { healthCheckUnitPrefix } from '../dbus/unit-names.ts';
import { serviceInterface, toProcessExit, unitInterface } from '../dbus/unit-run.ts';
import { escapeSpecifiers } from '../files/lease-binding.ts';
import { defaultBusAddress, defaultUnitDirectory } from '../files/locations.ts';
import type { ManagerContext } from '../files/locations.ts';
import { addPortEnvFile } from '../files/port-files.ts';
import { replaceFile } from '../files/replace-file.ts';
import { derivedServiceName, deriveService } from './service-copy.ts';
import type { OriginalService } from './service-copy.ts';

export interface CheckCommandOptions extends ManagerContext, ClockAndLog {
  /** musterd's runtime directory. */
  readonly directory: string;
}

interface CommandRequest extends Pick<ProbeRequest, 'unit' | 'text' | 'timeoutMs'> {
  /** The command line, in the syntax of `ExecStart=`. */
  readonly command: string;
}

/** How a check's command ended. `refused` means that systemd could not start it. */
export type CheckCommandResult =
  | { readonly type: 'exited'; readonly exit: ProcessExit }
  | { readonly type: 'timeout' }
  | { readonly type: 'refused'; readonly reason: string };

/** Whether a start job has ended, or the connection to systemd was lost before that. */
type JobOutcome = 'ended' | 'lost';

interface Copy {
  readonly name: string;
  readonly socket: string;
  /** The request that the unit file was written for, or null if there is no file yet. */
  written: CommandRequest | null;
}

/** How long a command that was killed may take to end. */
const graceMs = 5_000;
const killEveryMs = 500;

/**
 * Runs the commands of checks, each in a generated oneshot. systemd loads its file for each probe
 * and unloads it afterwards, so that no daemon-reload is needed.
 */
export class CheckCommandRunner {
  readonly #options: CheckCommandOptions;
  readonly #unitDirectory: string;
  readonly #socketDirectory: string;
  readonly #copies = new WeakMap<AbortSignal, Copy>();
  /** The callback that waits for the start job of each oneshot service. */
  readonly #waiting = new Map<string, (outcome: JobOutcome) => void>();
  /** The D-Bus connection, which is null until the first command runs. */
  #calls: ManagerCalls | null = null;

  constructor(options: CheckCommandOptions) {
    this.#options = options;
    this.#unitDirectory = defaultUnitDirectory(options.manager, options.env);
    this.#socketDirectory = join(options.directory, 'checks');
  }

  /** Ends the commands and removes the files that a killed musterd has left. Never throws. */
  removeLeftovers(): void {
    this.#remove(this.#socketDirectory);
    try {
      for (const name of readdirSync(this.#unitDirectory)) {
        if (!name.startsWith(healthCheckUnitPrefix)) continue;
        this.#remove(join(this.#unitDirectory, name));
        void this.#kill(name);
      }
    } catch (err) {
      this.#options.log.debug({ err }, 'cannot look for old files of checks');
    }
  }

  /**
   * Runs a check's command, and returns how it ended and the beginning of its output.
   * @param signal - kills the command and removes the oneshot, which calls with this signal share
   * @throws if systemd does not respond, or a file cannot be written
   */
  async run(
    request: CommandRequest,
    signal: AbortSignal,
  ): Promise<CheckCommandResult & { output: Buffer }> {
    const calls = this.#connect();
    const copy = this.#copyFor(request.unit, signal);
    await this.#write(copy, request, signal);
    mkdirSync(this.#socketDirectory, { recursive: true, mode: 0o700 });
    const output = await listenForCommandOutput(copy.socket);
    const end = this.#start(copy.name, request.timeoutMs, signal);
    await Promise.allSettled([end]);
    // A failure is harmless, because systemd drops the reference when the connection closes.
    await Promise.allSettled([calls.call('UnrefUnit', 's', [copy.name])]);
    const written = await output.close();
    return { ...(await end), output: written };
  }

  async close(): Promise<void> {
    await this.#calls?.close();
    for (const end of this.#waiting.values()) end('lost');
  }

  async #start(name: string, timeoutMs: number, signal: AbortSignal): Promise<CheckCommandResult> {
    const calls = this.#connect();
    const { clock } = this.#options;
    const ended = new Promise<JobOutcome>((resolve) => this.#waiting.set(name, resolve));
    try {
      // The reference keeps the oneshot loaded until its exit status has been read.
      await calls.call('RefUnit', 's', [name]);
      signal.throwIfAborted();
      await calls.job('StartUnit', name);
      const outcome = await withTimeout(ended, timeoutMs, clock, signal);
      if (outcome === 'lost')
        throw new SystemdUnavailableError('the connection to systemd was lost');
      if (outcome === 'ended') return await this.#readEnd(name);
      // The signal is repeated, because it has no effect while the job is still queued.
      for (const until = clock.monotonic() + graceMs; clock.monotonic() < until;) {
        await this.#kill(name);
        if ((await withTimeout(ended, killEveryMs, clock)) !== null) break;
      }
      return { type: 'timeout' };
    } catch (error) {
      if (!(error instanceof SystemdRefusedError)) throw error;
      // Any other refusal, as during a shutdown, says nothing about the command.
      const loadState = await calls.property(name, unitInterface, 'LoadState');
      if (loadState !== 'bad-setting') throw error;
      return { type: 'refused', reason: loadState };
    } finally {
      this.#waiting.delete(name);
    }
  }

  /** Ignores a failure, because the command has then ended, or will at its `TimeoutStartSec=`. */
  #kill(name: string): Promise<unknown> {
    const [everything, sigkill] = ['all', 9];
    const killed = this.#connect().call('KillUnit', 'ssi', [name, everything, sigkill]);
    return Promise.allSettled([killed]);
  }

  async #readEnd(name: string): Promise<CheckCommandResult> {
    const read = (property: string) => this.#connect().property(name, serviceInterface, property);
    const properties = ['ExecMainCode', 'ExecMainStatus', 'Result'];
    const [code, status, result] = await Promise.all(properties.map(read));
    const exit = toProcessExit(Number(code), Number(status));
    if (exit !== null) return { type: 'exited', exit };
    if (result !== 'success') return { type: 'refused', reason: asString(result) };
    throw new SystemdUnavailableError('systemd has not run the command');
  }

  #copyFor(unit: string, signal: AbortSignal): Copy {
    const known = this.#copies.get(signal);
    if (known !== undefined) return known;
    const id = randomBytes(4).toString('hex');
    const name = derivedServiceName(unit, healthCheckUnitPrefix + id);
    const copy = { name, socket: join(this.#socketDirectory, id), written: null };
    this.#copies.set(signal, copy);
    signal.addEventListener('abort', () => this.#remove(join(this.#unitDirectory, name)));
    return copy;
  }

  async #write(copy: Copy, request: CommandRequest, signal: AbortSignal): Promise<void> {
    const { unit, text, timeoutMs } = request;
    if (copy.written?.text === text && copy.written.timeoutMs >= timeoutMs) return;
    const read = async (property: string): Promise<string> =>
      asString(await this.#connect().property(unit, serviceInterface, property));
    const [user, slice] = await Promise.all([read('User'), read('Slice')]);
    signal.throwIfAborted();
    const file = parseUnitFile(addPortEnvFile(unit, text, this.#options.directory));
    const original = { unit, file, user, slice };
    const path = join(this.#unitDirectory, copy.name);
    const service = checkServiceText(original, request, copy.socket);
    replaceFile(path, service, { temporary: `${path}.tmp`, mode: 0o644 });
    copy.written = request;
  }

  #remove(path: string): void {
    try {
      rmSync(path, { recursive: true, force: true });
    } catch (err) {
      this.#options.log.warn({ err, path }, 'cannot remove a file of a check');
    }
  }

  #connect(): ManagerCalls {
    const { manager, env, clock, log } = this.#options;

    this.#calls ??= new ManagerCalls({
      address: defaultBusAddress(manager, env),
      matches: [jobRemovedMatchRule],
      clock,
      log,
      onSignal: ({ member, body: [, , unit] }) => {
        if (member === 'JobRemoved') this.#waiting.get(asString(unit))?.('ended');
      },
      onLost: () => this.#waiting.forEach((end) => end('lost')),
    });
    return this.#calls;
  }
}

const anyEnd = [
  ...Array.from({ length: 255 }, (_, i) => i + 1),
  ...'HUP INT QUIT ILL ABRT BUS FPE KILL SEGV PIPE ALRM TERM SYS'.split(' ').map((s) => `SIG${s}`),
].join(' ');

/**
 * Returns the text of the oneshot that runs the command of a check. For systemd the oneshot
 * succeeds however the command ends, so that the host does not count as degraded. The prefix `-`
 * would do that too, but it turns a missing program into the status 0. Pure.
 * @param output - the path of the socket that receives the output
 */
function checkServiceText(
  original: OriginalService,
  { command, timeoutMs }: CommandRequest,
  output: string,
): string {
  // Of several commands, systemd has to stop at the first one that fails.
  const isList = /\s;\s/.test(command.replace(/"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'/g, ''));
  const sections = {
    Unit: {
      Description: 'Check of %n',
      DefaultDependencies: 'no',
      CollectMode: 'inactive-or-failed',
      StartLimitIntervalSec: '0',
    },
    Service: {
      Type: 'oneshot',
      ExecStart: command.replace(/^([@:+!]*)-/, '$1'),
      ...(isList ? {} : { SuccessExitStatus: anyEnd }),
      // systemd ends the command after this time, even if musterd has died.
      TimeoutStartSec: `${timeoutMs + graceMs}ms`,
      KillSignal: 'SIGKILL',
      StandardOutput: `file:${escapeSpecifiers(output)}`,
      StandardError: 'inherit',
      // This level also silences what systemd itself logs about each start.
      LogLevelMax: 'crit',
    },
  };
  const added = Object.entries(sections).flatMap(([section, options]) =>
    Object.entries(options).map(([name, value]) => ({ section, name, value })),
  );
  return serializeUnitFile(deriveService(original, added));
}

const keptBytes = 200;
/** Reading stops after this much output, so that the command blocks and times out. */
const maxBytes = 1024 * 1024;

/** Opens a Unix socket for a command's output. With a file, a noisy command could fill /run. */
async function listenForCommandOutput(path: string) {
  const sockets = new Set<Socket>();
  let first = Buffer.alloc(0);
  const server = createServer((socket) => {
    sockets.add(socket);
    socket.on('error', () => socket.destroy());
    socket.on('data', (chunk: Buffer) => {
      if (first.length < keptBytes) first = Buffer.concat([first, chunk]).subarray(0, keptBytes);
      if (socket.bytesRead > maxBytes) socket.pause();
    });
  });
  rmSync(path, { force: true });
  await once(server.listen(path), 'listening');
  server.on('error', () => undefined);
  return {
    /** Closes the socket, and returns the beginning of what the command has written. */
    close: async (): Promise<Buffer> => {
      for (const socket of sockets) socket.destroy();
      await new Promise((resolve) => server.close(resolve));
      return first;
    },
  };
}
