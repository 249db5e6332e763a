import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { builtPrograms } from '../../../musterctl/cli/src/testing/built-programs.ts';
import type { Environment } from '../../../host/src/config/config-sources.ts';

const timeoutMs = 15_000;

/** musterd as `npm run build` makes it of the current sources. */
export const musterd = join(builtPrograms(), 'musterd.cjs');

export interface TestDaemonOptions {
  /** An empty directory for the configuration file, the state and the runtime directory. */
  readonly directory: string;
  readonly env: Environment;
  readonly args?: readonly string[];
  /** A command that runs musterd; by default it is started directly. */
  readonly command?: readonly string[];
}

interface LogLine {
  readonly level: string;
  readonly msg: string;
  readonly [field: string]: unknown;
}

/** Runs a real musterd as a process. */
export class TestDaemon {
  readonly socket: string;
  readonly lines: LogLine[] = [];
  readonly #options: TestDaemonOptions;
  #child: ChildProcess | null = null;
  #stderr = '';
  #onLine: () => void = () => undefined;

  constructor(options: TestDaemonOptions) {
    this.#options = options;
    this.socket = join(options.directory, 'run/muster.sock');
  }

  get pid(): number {
    return this.#child?.pid ?? 0;
  }

  get stderr(): string {
    return this.#stderr;
  }

  /** Writes the configuration file, and adds the state and runtime directories. */
  configure(yaml: string): void {
    const { directory } = this.#options;
    const own = `state: ${directory}/state\nruntime: ${directory}/run\n`;
    writeFileSync(join(directory, 'musterd.yaml'), `${own}${yaml}\n`);
  }

  /** Starts musterd. Resolves when it logs that it runs. */
  async start(): Promise<void> {
    this.launch();
    await this.says((line) => line.msg === 'musterd runs');
  }

  launch(): void {
    const { directory, env, args = [], command = [] } = this.#options;
    const [program, ...rest] = [...command, process.execPath, musterd];
    const config = ['--config', join(directory, 'musterd.yaml')];
    const child = spawn(program, [...rest, ...config, ...args], {
      // The hosts file of the computer that runs the tests must stay as it is.
      env: { MUSTER_MACHINE_HOSTS: 'off', ...env },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    this.#child = child;
    child.stderr.on('data', (piece: Buffer) => (this.#stderr += piece.toString()));
    createInterface({ input: child.stdout }).on('line', (line) => {
      this.lines.push(JSON.parse(line));
      this.#onLine();
    });
  }

  /**
   * Waits for a matching log line, beginning with the line number `from`. @returns the number after
   * it
   */
  async says(isIt: (line: LogLine) => boolean, from = 0): Promise<number> {
    const end = performance.now() + timeoutMs;
    for (;;) {
      const found = this.lines.findIndex((line, i) => i >= from && isIt(line));
      if (found >= 0) return found + 1;
      const child = this.#child;
      const isOver = child?.exitCode !== null || performance.now() > end;
      if (isOver) throw new Error(`it did not say that; it said:\n${this.#everything()}`);
      await new Promise<void>((done) => {
        const timer = setTimeout(done, 100);
        this.#onLine = () => {
          clearTimeout(timer);
          done();
        };
      });
    }
  }

  /** Requests a reload and waits until it has ended. @returns the log lines about it */
  async reload(): Promise<readonly LogLine[]> {
    const from = this.lines.length;
    this.signal('SIGHUP');
    const to = await this.says(
      ({ msg }) => /^the configuration was (not )?reloaded/.test(msg),
      from,
    );
    // Other parts of the daemon may log lines during the reload, and an outage may begin or end.
    const outage = /does not answer|answers again/;
    return this.lines
      .slice(from, to)
      .filter((line) => line['component'] === undefined && !outage.test(line.msg));
  }

  signal(name: NodeJS.Signals): void {
    process.kill(this.pid, name);
  }

  /** @returns the exit status, or null if a signal ended the process */
  async exit(): Promise<number | null> {
    const child = this.#child;
    if (child === null) return null;
    if (child.exitCode === null && child.signalCode === null) await once(child, 'close');
    return child.exitCode;
  }

  /** Stops musterd gracefully. If that takes too long, it is killed. */
  async stop(): Promise<void> {
    const child = this.#child;
    if (child === null || child.exitCode !== null || child.signalCode !== null) return;
    const kill = setTimeout(() => child.kill('SIGKILL'), timeoutMs);
    child.kill('SIGTERM');
    await this.exit();
    clearTimeout(kill);
  }

  /** Sends a GET request. @param where - the server; by default musterd's unix socket */
  get(path: string, where: object = { socketPath: this.socket }): Promise<string> {
    return new Promise((done, fail) => {
      const asked = request({ ...where, path, agent: false }, (answer) => {
        let text = '';
        answer.setEncoding('utf8').on('data', (piece: string) => (text += piece));
        answer.on('end', () => done(text)).on('error', fail);
      });
      asked.on('error', fail).end();
    });
  }

  #everything(): string {
    return this.lines.map((line) => JSON.stringify(line)).join('\n') + this.#stderr;
  }
}
