import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { createApiClient } from '@muster/client/client';
import type { ApiClient } from '@muster/client/client';
import { waitFor } from '@muster/lab/lab';
import { fetchMetrics } from '@muster/lab/prometheus';
import type { Samples } from '@muster/lab/prometheus';
import { usageOf } from './processes.ts';
import type { ProcessUsage } from './processes.ts';
import { repository, serviceEnvironment, serviceFlags } from './service-files.ts';

export interface LeaderOptions {
  /** A directory for its configuration, state, socket and log. */
  readonly directory: string;
  /** null: the directory has the state of a server. */
  readonly endpoint: string | null;
  readonly prefix: string;
  /** The TTL of the machines' leases. */
  readonly ttlSeconds: number;
  /** Directory for a CPU profile; null: no profile. */
  readonly profileIn: string | null;
}

/**
 * A real musterd process, started with the Node options of musterd.service. It schedules and serves
 * the API, but it runs no units.
 */
export class Leader {
  readonly socket: string;
  /** It has the names of the cluster, instead of this system's /etc/hosts. */
  readonly hostsFile: string;
  readonly api: ApiClient;
  readonly #child: ChildProcess;
  readonly #logFile: string;

  private constructor(
    child: ChildProcess,
    { socket, logFile }: { socket: string; logFile: string },
  ) {
    this.#child = child;
    this.#logFile = logFile;
    this.socket = socket;
    this.hostsFile = hostsFileIn(dirname(logFile));
    this.api = createApiClient({ endpoint: `unix:${socket}`, timeoutMs: 60_000 });
  }

  /** Resolves when the new process leads the cluster. */
  static async start({
    directory,
    endpoint,
    prefix,
    ttlSeconds,
    profileIn,
  }: LeaderOptions): Promise<Leader> {
    mkdirSync(directory, { recursive: true });
    const config = join(directory, 'musterd.yaml');
    const logFile = join(directory, 'musterd.log');
    const lines = [
      ...(endpoint === null ? [] : [`etcd: { endpoints: ["${endpoint}"], prefix: ${prefix} }`]),
      `machine: { ttl: ${ttlSeconds}s, hosts: ${hostsFileIn(directory)} }`,
      // With the system manager, it would write names into the containers of this system.
      'agent: { enabled: false, manager: user }',
      'log: { level: warn }',
      `state: ${directory}/state`,
      `runtime: ${directory}/run`,
    ];
    writeFileSync(config, `${lines.join('\n')}\n`);
    const profiling = profileIn === null ? [] : ['--cpu-prof', `--cpu-prof-dir=${profileIn}`];
    const flags = [...serviceFlags(), ...profiling];
    const output = openSync(logFile, 'w');
    const env = {
      ...serviceEnvironment('musterd.service'),
      PATH: `${directory}/bin:/usr/bin:/bin`,
    };
    const child = spawn(
      process.execPath,
      [...flags, join(repository, 'dist/musterd.cjs'), '--config', config],
      { cwd: directory, env, stdio: ['ignore', output, output] },
    );
    const leader = new Leader(child, { socket: join(directory, 'run/muster.sock'), logFile });
    try {
      await leader.#untilItLeads();
    } catch (error) {
      await leader.stop();
      throw error;
    }
    return leader;
  }

  /** Returns what the process has used so far. @throws with the end of its log if it has ended */
  usage(): ProcessUsage {
    this.#assertRuns();
    return usageOf(this.#child.pid ?? 0);
  }

  metrics(): Promise<Samples> {
    this.#assertRuns();
    return fetchMetrics(this.socket);
  }

  async stop(): Promise<void> {
    if (this.#hasEnded()) return;
    const ended = once(this.#child, 'exit');
    this.#child.kill('SIGTERM');
    await ended;
  }

  #untilItLeads(): Promise<void> {
    return waitFor(
      'musterd to lead',
      async () => {
        this.#assertRuns();
        const { leader } = await this.api.cluster();
        return leader === null
          ? { done: false, saw: 'no leader' }
          : { done: true, value: undefined };
      },
      120_000,
    );
  }

  #hasEnded(): boolean {
    return this.#child.exitCode !== null || this.#child.signalCode !== null;
  }

  #assertRuns(): void {
    if (!this.#hasEnded()) return;
    const how = this.#child.signalCode ?? `status ${this.#child.exitCode}`;
    const log = readFileSync(this.#logFile, 'utf8').slice(-4000);
    throw new Error(`musterd has ended with ${how}; its log ends with:\n${log}`);
  }
}

function hostsFileIn(directory: string): string {
  return join(directory, 'hosts');
}
