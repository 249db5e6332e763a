import { execFile, execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { promisify } from 'node:util';
import type { Cluster } from '@muster/lab/cluster';
import { musterctlOf } from '../musterctl.ts';
import { serviceUsage } from '../usage.ts';

export interface Cost {
  readonly musterctlMs: number;
  /** The CPU time of all musterd together. */
  readonly musterdMs: number;
  readonly wallMs: number;
  /** Bytes from musterctl to musterd, and back. */
  readonly sent: number;
  readonly received: number;
}

/** A project with one unit, whose `Files=` names the folder `dist`. */
export class Workbench {
  /** It is on the disk that has the stores of the lab's machines. */
  readonly folder = mkdtempSync('/var/tmp/muster-bench-');
  readonly dist = `${this.folder}/dist`;
  readonly #cluster: Cluster;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    mkdirSync(this.dist);
    mkdirSync(`${this.folder}/units`);
    writeFileSync(`${this.folder}/units/muster.yaml`, 'project: bench\n');
    writeFileSync(
      `${this.folder}/units/shop.service`,
      '[Service]\nExecStart=/bin/sleep infinity\n[X-Fleet]\nGlobal=true\nFiles=../dist:/opt/shop\n',
    );
  }

  /** Runs the packaged musterctl on the project, through a proxy that counts the bytes. */
  async musterctl(...args: readonly string[]): Promise<Cost> {
    const { file } = await musterctlOf(this.#cluster);
    const bytes = { sent: 0, received: 0 };
    const proxy = createServer((client) => {
      const server = connect(this.#cluster.at(1).socket).on('error', () => client.destroy());
      client.on('error', () => server.destroy());
      client.on('data', ({ length }) => (bytes.sent += length)).pipe(server);
      server.on('data', ({ length }) => (bytes.received += length)).pipe(client);
    });
    const socket = `${this.folder}/proxy.sock`;
    await once(proxy.listen(socket), 'listening');
    try {
      const [before, began] = [await this.#musterdMs(), performance.now()];
      const command = [file, '--endpoint', `unix:${socket}`, ...args, `${this.folder}/units`];
      const musterctlMs = await cpuMsOf(command);
      const wallMs = performance.now() - began;
      return { musterctlMs, musterdMs: (await this.#musterdMs()) - before, wallMs, ...bytes };
    } finally {
      proxy.close();
    }
  }

  /** Copies `dist` to a new folder beside it. @returns the CPU time of both ends, in ms */
  rsync(options: readonly string[], copy: string): Promise<number> {
    return cpuMsOf(['rsync', ...options, `${this.dist}/`, `${this.folder}/${copy}/`]);
  }

  remove(): void {
    execFileSync('rm', ['-r', this.folder]);
  }

  async #musterdMs(): Promise<number> {
    const usage = await serviceUsage(this.#cluster, 'musterd');
    return usage.reduce((sum, { cpuMs }) => sum + cpuMs, 0);
  }
}

/** Returns the CPU time of a command and its children. @throws if it fails */
async function cpuMsOf(command: readonly string[]): Promise<number> {
  const script = 'LC_ALL=C TIMEFORMAT="%3U %3S"; time "$@"';
  const { stderr } = await promisify(execFile)('bash', ['-c', script, 'bash', ...command]);
  const [user, system] = stderr.trim().split(/\s/).slice(-2);
  return (Number(user) + Number(system)) * 1000;
}
