import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { realTimer, withTimeout } from '@muster/core/runtime/timeout';
import { escapeControls } from '@muster/core/text/printable';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { shellQuote, sshHostArguments } from '@muster/cli-base/connection/ssh-arguments';
import type { SshDestination, SshOptions } from '@muster/cli-base/connection/ssh-arguments';
import { explainEnd, killSsh, noProgram } from '@muster/cli-base/connection/ssh-stream';
import type { SshProcess } from '@muster/cli-base/connection/ssh-stream';
import { changeHost, inspectHost } from './host-scripts.ts';
import type { ChangeStep, HostScript, InspectStep } from './host-scripts.ts';

/** A step has failed on a host. The message ends with its last lines of output. */
export class HostError extends CommandFailedError {
  /** ssh's exit status, which is 255 if it has no connection. */
  readonly status: number | null;

  constructor(message: string, status: number | null) {
    super(message);
    this.status = status;
  }
}

interface RunOptions {
  /** The arguments are visible in the process list, unlike `input`. */
  readonly args?: readonly string[];
  readonly input?: string | Buffer;
  /** Gets each line of output as it arrives. */
  readonly onLine?: (line: string) => void;
}

/** Runs steps as root on one host. They throw `HostError` unless they succeed in time. */
export interface Host {
  readonly destination: SshDestination;
  /** Returns the step's standard output. */
  read(step: InspectStep, options?: RunOptions): Promise<string>;
  /** Runs a step to its end even if the connection breaks, and only one at a time. */
  change(step: ChangeStep, options?: RunOptions): Promise<void>;
  /** Returns the name or address to which ssh connects, since the destination may be an alias. */
  networkName(): Promise<string>;
}

/** This leaves time for ssh's questions, for which sshd itself allows two minutes. */
const loginMinutes = 3;
/** This line separates a script's output from whatever a login prints. */
const marker = 'muster-setup-begins\n';

/** Uses the system's ssh, so that the user's configuration, agent and known hosts apply. */
export class SshHost implements Host {
  readonly destination: SshDestination;
  readonly #arguments: readonly string[];
  readonly #clock: typeof realTimer;
  readonly #program: string;
  #master: SshProcess | undefined;

  /** @param controlPath - a socket through which all scripts share one login; null on Windows */
  constructor(
    destination: SshDestination,
    options: SshOptions,
    controlPath: string | null,
    { clock = realTimer, program = 'ssh' } = {},
  ) {
    this.destination = destination;
    this.#clock = clock;
    this.#program = program;
    const settings = [
      'ClearAllForwardings=yes',
      'ServerAliveInterval=15',
      'ControlPersist=no',
      'RemoteCommand=none',
    ];
    this.#arguments = [
      '-T',
      ...sshHostArguments(destination, { sshTimeout: 15, ...options }),
      ...settings.flatMap((setting) => ['-o', setting]),
      ...(controlPath === null ? [] : ['-S', controlPath]),
    ];
  }

  /** Logs in, which may ask the user. The login ends with this program, since its input does. */
  async connect(): Promise<void> {
    const master = (this.#master = this.#ssh('auto', 'echo; echo muster-setup-begins; exec cat'));
    const loggedIn = new Promise<string>((resolve, reject) => {
      const onLine = (line: string): void => {
        if (`${line}\n` === marker) resolve(line);
      };
      this.#collect(master, onLine).then(resolve, reject);
    });
    if ((await this.#limit(master, loggedIn, loginMinutes)) !== null) return;
    throw new HostError(
      `${this.destination.shown}: the login has run no command within ${loginMinutes} minutes: check that the startup files of its shell wait for no input`,
      255,
    );
  }

  close(): void {
    if (this.#master !== undefined) killSsh(this.#master);
  }

  read(step: InspectStep, options?: RunOptions): Promise<string> {
    return this.#run(inspectHost, step, options);
  }

  async change(step: ChangeStep, options?: RunOptions): Promise<void> {
    await this.#run(changeHost, step, options);
  }

  async networkName(): Promise<string> {
    const { host } = this.destination;
    const child = spawn(this.#program, ['-G', ...this.#arguments, '--', host], { stdio: 'pipe' });
    const settings = await this.#limit(
      child,
      this.#collect(child, () => {}),
      1,
    ).catch(() => null);
    return /^hostname (\S+)/m.exec(settings ?? '')?.[1] ?? host;
  }

  async #run<Step extends string>(
    script: HostScript<Step>,
    step: Step,
    { args = [], input = '', onLine }: RunOptions = {},
  ): Promise<string> {
    const words = [step, ...args].map(shellQuote).join(' ');
    const text = `printf '\\n${marker}'; set -- ${words}\n${script.text}`;
    // Base64 passes any login shell unchanged. sudo drops SSH_CONNECTION, so that becomes $0.
    const encoded = Buffer.from(text).toString('base64');
    const start = `[ $(id -u) = 0 ] || set -- sudo -n; exec "$@" bash -c "$(echo ${encoded} | base64 -d)" "$SSH_CONNECTION"`;
    const child = this.#ssh('no', `sh -c '${start}'`);
    child.stdin.end(input);
    let hasBegun = false;
    const ended = this.#collect(child, (line) => {
      if (hasBegun) onLine?.(line);
      else hasBegun = `${line}\n` === marker;
    });
    const output = await this.#limit(child, ended, script.minutes[step]);
    if (output === null)
      throw new HostError(
        `${this.destination.shown}: the step "${step}" has not ended within ${script.minutes[step]} minutes, and may still run: see "ps axf" there, and run setup again`,
        null,
      );
    if (output.includes(marker)) return output.slice(output.indexOf(marker) + marker.length);
    throw new HostError(`${this.destination.shown}: this login runs no commands`, 0);
  }

  /** Returns null after the time. Only ssh is ended then, as killing dpkg would damage the host. */
  async #limit(child: SshProcess, work: Promise<string>, minutes: number): Promise<string | null> {
    const result = await withTimeout(work, minutes * 60_000, this.#clock);
    if (result === null) killSsh(child);
    return result;
  }

  #ssh(master: 'auto' | 'no', command: string): SshProcess {
    const own = ['-o', `ControlMaster=${master}`, '--', this.destination.host, command];
    const child = spawn(this.#program, [...this.#arguments, ...own], { stdio: 'pipe' });
    // The exit status tells why a write has failed.
    child.stdin.on('error', () => {});
    return child;
  }

  async #collect(child: SshProcess, onLine: (line: string) => unknown): Promise<string> {
    let [output, errors] = ['', ''];
    child.stderr.setEncoding('utf8').on('data', (text: string) => (errors += text));
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      const lines = (output.slice(output.lastIndexOf('\n') + 1) + text).split('\n');
      output += text;
      for (const line of lines.slice(0, -1)) onLine(printable(line));
    });
    const [status]: (number | null)[] = await once(child, 'close').catch(() => {
      throw new CommandFailedError(noProgram);
    });
    if (status === 0) return output;
    const [, own] = output.split(marker);
    let reason = printable(explainEnd(status ?? null, errors, ''));
    if (status !== 255 && own === undefined)
      reason += '; setup needs root, or sudo without a password';
    else if (status !== 255) {
      const lines = `${own}${errors}`.trim().split('\n').slice(-12).map(printable);
      reason =
        lines.length === 1
          ? lines.join() || reason
          : ['a step has failed, after this output:', ...lines].join('\n  ');
    }
    throw new HostError(`${this.destination.shown}: ${reason}`, status ?? null);
  }
}

function printable(line: string): string {
  return escapeControls(
    line
      .trimEnd()
      .replace(/.*\r/, '')
      .replace(/muster1_\w+/g, '(token)'),
  );
}
