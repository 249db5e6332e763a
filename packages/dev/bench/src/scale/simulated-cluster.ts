import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { waitFor } from '@muster/lab/lab';
import { fetchMetrics } from '@muster/lab/prometheus';
import type { Samples } from '@muster/lab/prometheus';
import type { UnitWriteRequest, AwaitedUnitState } from '@muster/protocol/bodies';
import { startEtcd } from '@muster/registry/testing/etcd';
import type { Arguments } from './arguments.ts';
import { Endings } from './endings.ts';
import { install } from './installed.ts';
import type { Ground } from './installed.ts';
import { Leader } from './leader.ts';
import { SimulatorProcess, usageOf } from './processes.ts';
import type { Behaviour } from './simulated-systemd.ts';

export interface ClusterSize {
  readonly shape: Arguments['shape'];
  readonly machines: number;
  readonly processes: number;
  /** The TTL of the machines' leases. */
  readonly ttlSeconds: number;
  readonly behaviour: Behaviour;
  /** Directory for CPU profiles of all processes; null: no profiles. */
  readonly profileIn: string | null;
  readonly say: (text: string) => void;
}

const prefix = '/muster';
/** Number of units in one request, as in musterctl. */
const unitsPerRequest = 500;
/** Returns how long units may take to reach a state, even on a busy machine. */
const timeoutMsFor = (units: number): number => 60_000 + 50 * units;

/** The clusters of this process. The promise settles when the start has succeeded or failed. */
const running = new Map<Endings, Promise<unknown>>();

/** Ends all clusters of this process, including those that are still starting. */
export async function endAllClusters(): Promise<void> {
  for (const [endings, beginning] of running) {
    await endings.endAll();
    await beginning.catch(() => undefined);
  }
}

interface ClusterParts {
  readonly ground: Ground;
  readonly leader: Leader;
  readonly simulators: readonly SimulatorProcess[];
  readonly machines: number;
  readonly endings: Endings;
}

/** A real etcd, a real musterd that leads, and simulated machines. */
export class SimulatedCluster {
  readonly #parts: ClusterParts;

  private constructor(parts: ClusterParts) {
    this.#parts = parts;
  }

  get leader(): Leader {
    return this.#parts.leader;
  }

  get machines(): number {
    return this.#parts.machines;
  }

  /** Resolves when all machines are registered and the leader sees them. */
  static async up(size: ClusterSize): Promise<SimulatedCluster> {
    const endings = new Endings();
    const beginning = begin(size, endings);
    running.set(endings, beginning);
    try {
      const cluster = new SimulatedCluster(await beginning);
      await cluster.untilAllAreKnown(120_000);
      return cluster;
    } catch (error) {
      await endings.endAll();
      running.delete(endings);
      throw error;
    }
  }

  async down(): Promise<void> {
    const { endings } = this.#parts;
    await endings.endAll();
    running.delete(endings);
  }

  etcdMetrics(): Promise<Samples> {
    return this.#parts.ground.etcdMetrics();
  }

  signalEtcd(name: 'SIGSTOP' | 'SIGCONT'): void {
    this.#parts.ground.signalEtcd(name);
  }

  machinesCpuMs(): number {
    return this.#parts.simulators.reduce((sum, { pid }) => sum + usageOf(pid).cpuMs, 0);
  }

  /** The server's agent is simulated, and does not see what is uploaded to the real musterd. */
  async announceProgram(): Promise<void> {
    await this.#sendAll({ type: 'announce-program', machine: this.machines - 1 });
  }

  /** Returns the number of starts and restarts on all machines. */
  async runs(): Promise<number> {
    return (await this.#sendAll({ type: 'runs' })).reduce((sum, runs) => sum + runs, 0);
  }

  /** Returns `SimulatedMachine.routedCopies` for each machine. */
  routedCopies(): Promise<readonly number[]> {
    return this.#sendAll({ type: 'routed-copies' });
  }

  async behave(behaviour: Behaviour): Promise<void> {
    await this.#sendAll({ type: 'behave', behaviour });
  }

  /** Cuts the power of these machines, given by number. */
  async kill(machines: readonly number[]): Promise<void> {
    await this.#sendAll({ type: 'die', machines });
  }

  /** Returns the durations of the last starts of these units in the simulated systemd, in ms. */
  async starts(units: readonly string[]): Promise<readonly number[]> {
    return this.#sendAll({ type: 'starts', units });
  }

  /** Lets every machine watch the addresses from now on. */
  async watchAddresses(): Promise<void> {
    await this.#sendAll({ type: 'watch-addresses' });
  }

  /** Returns when machines saw that the unit's address was removed, in ms since the epoch. */
  async removalsSeenAt(unit: string): Promise<readonly number[]> {
    return this.#sendAll({ type: 'removals', unit });
  }

  /**
   * Submits units.
   * @param retryMs - how long a request that fails is repeated
   * @returns the revision to pass to `wait`
   */
  async put(units: readonly UnitWriteRequest[], retryMs = 0): Promise<number> {
    let revision = 0;
    for (let i = 0; i < units.length; i += unitsPerRequest) {
      const some = units.slice(i, i + unitsPerRequest);
      const launched = some.map((unit) => ({ desiredState: 'launched' as const, ...unit }));
      const write = () => this.leader.api.writeUnits(launched);
      const attempt = async () => ({ done: true as const, value: await write() });
      const answer = await (retryMs === 0 ? write() : waitFor('a request', attempt, retryMs));
      revision = Math.max(revision, answer.revision);
    }
    return revision;
  }

  /** @throws with some of the units that have not reached the state, and the reasons */
  async wait(names: readonly string[], until: AwaitedUnitState, afterRevision = 0): Promise<void> {
    const request = { units: names, until, afterRevision, timeoutMs: timeoutMsFor(names.length) };
    const problems: string[] = [];
    for await (const line of this.leader.api.wait(request)) {
      if (line.type === 'failed') problems.push(JSON.stringify(line));
      if (line.type !== 'end') continue;
      if (line.failed === 0 && line.pending.length === 0) return;
      problems.push(...line.pending.map((pending) => JSON.stringify(pending)));
    }
    const some = problems.slice(0, 5).join('\n');
    throw new Error(`${problems.length} of ${names.length} units are not ${until}:\n${some}`);
  }

  async launch(units: readonly UnitWriteRequest[]): Promise<void> {
    const revision = await this.put(units);
    await this.wait(
      units.map(({ name }) => name),
      'launched',
      revision,
    );
  }

  async destroy(names: readonly string[]): Promise<void> {
    let revision = 0;
    for (let i = 0; i < names.length; i += unitsPerRequest) {
      const answer = await this.leader.api.destroyUnits(names.slice(i, i + unitsPerRequest));
      revision = Math.max(revision, answer.revision);
    }
    await this.wait(names, 'absent', revision);
  }

  async #sendAll(order: Parameters<SimulatorProcess['send']>[0]): Promise<number[]> {
    const answers = await Promise.all(
      this.#parts.simulators.map((simulator) => simulator.send(order)),
    );
    return answers.flat();
  }

  untilAllAreKnown(timeoutMs: number): Promise<void> {
    return waitFor(
      `${this.machines} machines`,
      async () => {
        const { length } = await this.leader.api.machines();
        return length === this.machines
          ? { done: true, value: undefined }
          : { done: false, saw: `${length} machines` };
      },
      timeoutMs,
    );
  }
}

async function begin(size: ClusterSize, endings: Endings): Promise<ClusterParts> {
  const { machines, processes, ttlSeconds, behaviour, profileIn, say } = size;
  const directory = mkdtempSync(join(tmpdir(), 'muster-scale-'));
  await endings.add(() => rmSync(directory, { recursive: true, force: true }));
  const ground = await (size.shape === 'own-etcd'
    ? ownEtcd(endings)
    : install({ directory, prefix, machines, isLarge: size.shape === 'large' }, endings, say));
  const { endpoint, members } = ground;
  say('starting the leader and the machines');
  const leader = await Leader.start({
    directory,
    endpoint: members === null ? endpoint : null,
    prefix,
    ttlSeconds,
    profileIn,
  });
  await endings.add(() => leader.stop());
  const simulators = Array.from({ length: processes }, () => new SimulatorProcess(profileIn));
  for (const simulator of simulators) await endings.add(() => simulator.stop());
  const numbers = Array.from({ length: machines }, (_, i) => i);
  await Promise.all(
    simulators.map((simulator, i) => {
      const mine = numbers.filter((number) => number % processes === i);
      return simulator.send({
        type: 'begin',
        endpoint,
        prefix,
        machines: mine,
        members,
        ttlSeconds,
        behaviour,
      });
    }),
  );
  return { ground, leader, simulators, machines, endings };
}

async function ownEtcd(endings: Endings): Promise<Ground> {
  const etcd = await startEtcd({ fsync: true });
  await endings.add(() => etcd.stop());
  const { endpoint } = etcd;
  return {
    endpoint,
    members: null,
    signalEtcd: (name) => etcd.signal(name),
    etcdMetrics: () => fetchMetrics(endpoint.replace(/^unix:/, '')),
  };
}
