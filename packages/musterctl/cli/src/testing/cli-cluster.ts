import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { createApiServer } from '@muster/api/server';
import type { ApiServer } from '@muster/api/server';
import { createApiClient } from '@muster/client/client';
import type { BackupStreamFactory, LocalDisk } from '@muster/control/common/context';
import type { ImageInspector } from '@muster/core/interfaces/containers';
import type { UnitInspector } from '@muster/core/interfaces/inspector';
import { TestBundleReplicas } from '../../../../api/src/testing/bundle-replicas.ts';
import { KeptCopies } from '../../../../api/src/testing/kept-copies.ts';
import { ProcessRunner, until } from '../../../../api/src/testing/process-runner.ts';
import { realClock } from '../../../../registry/src/store/real-clock.ts';
import { PlacedCluster } from '../../../../registry/src/testing/placed-cluster.ts';
import { createExplainer } from '../../../../scheduler/src/explain/explainer.ts';
import type { ProgramName } from '@muster/cli-base/args/program-name';
import { builtPrograms } from './built-programs.ts';

/** The build happens while the test file loads, where no time limit applies. */
const programs = builtPrograms();

export const m1 = `1234abcd${'1'.repeat(24)}`;
export const m2 = `5678abcd${'2'.repeat(24)}`;
/** The maximum size of a program's output in bytes. */
const mostOutput = 16 * 1024 ** 2;

export const simple = '[Service]\nExecStart=/bin/sleep 1\n';

export const clock = realClock();
const log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };
const inspectorOf = (actives: ReadonlyMap<string, string>): UnitInspector => ({
  status: async (unit) => `● ${unit}\n   Active: ${actives.get(unit) ?? 'active (running)'}\n`,
  use: async (units) =>
    units.map((unit) => ({ unit, memoryBytes: 3 * 1024 ** 2, cpuNs: 0, tasks: 2 })),
  journal: async function* (unit, query, signal) {
    yield Buffer.from(`${unit} ${JSON.stringify(query)}\n`);
    if (query.follow) await clock.sleep(60_000, signal);
  },
});

/** The result of a process. */
export interface Ended {
  readonly status: number;
  readonly out: string;
  readonly err: string;
}

/**
 * Runs musterctl as a process, bundled into one file. It talks to the API of a cluster in memory
 * with two machines. Each test has its own cluster, server and working directory.
 */
export class CliCluster {
  readonly cluster = new PlacedCluster();
  /** After `bundleReplicas.pick(m1)`, the cluster takes uploads. */
  readonly bundleReplicas = new TestBundleReplicas(this.cluster);
  readonly kept = new KeptCopies(this.cluster);
  readonly runner = new ProcessRunner();
  readonly dir: string;
  /** The endpoint for --endpoint. */
  readonly socket: string;
  /** The API server of the first machine. */
  server: ApiServer;
  /** The text after `Active:` in the status of a unit; the default is `active (running)`. */
  readonly actives = new Map<string, string>();
  /** It counts after `restartServer`. */
  backups: BackupStreamFactory | null = null;
  /** It counts after `restartServer`. */
  disk: LocalDisk | null = null;
  /** It counts after `restartServer`. */
  containers: ImageInspector | null = null;

  private constructor() {
    this.dir = mkdtempSync(path.join(tmpdir(), 'muster-cli-'));
    this.socket = `unix:${path.join(this.dir, 'muster.sock')}`;
    this.server = this.createServer(m1);
  }

  static async open(): Promise<CliCluster> {
    const opened = new CliCluster();
    const { cluster } = opened;
    cluster.behaviour = (_, file) => {
      if (file.includes('/bin/false')) return 'fails';
      if (file.includes('/bin/true')) return 'finishes';
      return file.includes('nowhere') ? 'is-unplaced' : 'runs';
    };
    cluster.addMachine(m1, '10.0.0.1', { metadata: { region: 'eu', disk: 'ssd' } });
    cluster.addMachine(m2, '10.0.0.2');
    await opened.server.listen([opened.socket]);
    return opened;
  }

  /** Creates the API server of a machine. @param inspector - replaces its systemd and journal */
  createServer(machineId: string, inspector: UnitInspector = inspectorOf(this.actives)): ApiServer {
    return createApiServer({
      units: this.cluster.units,
      explainer: createExplainer(),
      // The first machine has the only member of etcd.
      members: { probe: async () => [{ id: 'e1', name: 'e1', isLearner: false, answers: true }] },
      membersOn: async ({ id }) => (id === m1 ? ['e1'] : []),
      inspector,
      self: { machineId, hostname: 'box', version: '1.2.3' },
      ownUnits: () => ['a.service', 'b.service'],
      standing: () => `Machine ${machineId.slice(0, 8)}: as it stands`,
      clock,
      log,
      runner: this.runner,
      keptFiles: this.kept,
      bundles: this.bundleReplicas.storeOf(machineId),
      ...(this.backups === null ? {} : { backups: this.backups }),
      ...(this.containers === null ? {} : { containers: this.containers }),
      ...(this.disk === null ? {} : { disk: this.disk }),
    });
  }

  /** Stops the API server of the first machine, waits for `meanwhile`, and starts it again. */
  async restartServer(meanwhile: () => Promise<void> = () => Promise.resolve()): Promise<void> {
    await this.server.close();
    await meanwhile();
    this.server = this.createServer(m1);
    await this.server.listen([this.socket]);
  }

  /** Loads a unit. In an empty cluster it goes to the first machine. */
  async loadForRuns(name: string): Promise<void> {
    await createApiClient({ endpoint: this.socket }).writeUnits([
      { name, file: simple, desiredState: 'loaded' },
    ]);
    const view = await this.cluster.units.cluster();
    await until(() => view.snapshot().assignments.has(name));
  }

  async close(): Promise<void> {
    await this.runner.stop();
    await this.server.close();
    await this.bundleReplicas.close();
    await this.cluster.close();
    rmSync(this.dir, { recursive: true });
  }

  musterctl(...args: string[]): Promise<Ended> {
    return this.run('musterctl', args, { MUSTER_ENDPOINT: this.socket });
  }

  fleetctl(...args: string[]): Promise<Ended> {
    return this.run('fleetctl', args, { FLEETCTL_ENDPOINT: this.socket });
  }

  /**
   * Runs a program in the working directory of the test.
   * @param environment - variables in addition to PATH and SUDO_USER
   */
  run(
    program: ProgramName,
    args: readonly string[],
    environment: Record<string, string>,
  ): Promise<Ended> {
    const env = { PATH: process.env['PATH'], SUDO_USER: 'tester', ...environment };
    const command = [this.program(program), ...args];
    const options = { cwd: this.dir, env, maxBuffer: mostOutput };
    return new Promise((resolve, reject) => {
      execFile(process.execPath, command, options, (error, out, err) => {
        if (typeof error?.code === 'string') reject(error);
        else resolve({ status: error?.code ?? 0, out, err });
      });
    });
  }

  /**
   * Runs a program on a pseudo-terminal and sends `typed` as input.
   * @returns everything that the terminal shows; lines end in `\r\n`
   */
  onTerminal(
    program: ProgramName,
    args: readonly string[],
    environment: Record<string, string>,
    typed = '',
  ): Promise<string> {
    const env = { PATH: process.env['PATH'], MUSTER_ENDPOINT: this.socket, ...environment };
    const words = [process.execPath, this.program(program), ...args];
    const command = words.map((word) => `'${word}'`).join(' ');
    return new Promise((resolve, reject) => {
      const child = execFile(
        'script',
        ['--quiet', '--return', '--command', command, '/dev/null'],
        { cwd: this.dir, env },
        (error, out) => {
          if (error !== null && typeof error.code !== 'number') reject(error);
          else resolve(out);
        },
      );
      // The end of the input would reach the terminal as Ctrl-D.
      child.stdin?.on('error', () => {});
      if (typed !== '') child.stdin?.write(typed);
    });
  }

  program(name: ProgramName): string {
    return path.join(programs, name === 'musterctl' ? 'musterctl.cjs' : 'fleetctl');
  }

  /** Writes a file in the working directory. @returns its name */
  unitFile(name: string, text: string | Uint8Array): string {
    mkdirSync(path.dirname(path.join(this.dir, name)), { recursive: true });
    writeFileSync(path.join(this.dir, name), text);
    return name;
  }
}

/**
 * Registers the hooks that open and close a cluster for each test.
 * @returns a function that returns the cluster of the current test
 */
export function useCliCluster(): () => CliCluster {
  let opened: CliCluster;
  beforeEach(async () => {
    opened = await CliCluster.open();
  });
  afterEach(() => opened.close());
  return () => opened;
}
