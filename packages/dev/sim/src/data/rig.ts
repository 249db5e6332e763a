import type { PlanningWriteContext } from '@muster/control/common/context';
import type { DataOperationContext } from '@muster/control/data/leader-cluster';
import { backupUnitsOf } from '@muster/core/data/backup-names';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { DataOperation } from '@muster/core/model/data-operation';
import { MusterError } from '@muster/core/runtime/errors';
import { summarizeSnapshots } from '@muster/data/operations/snapshots';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import type { Invariant, Violation } from '../checks/invariants.ts';
import { Random } from '../random.ts';
import { RestoredCluster } from '../restores/restored-cluster.ts';
import type { SimulationOptions } from '../run.ts';
import { Trace } from '../trace.ts';
import { Database } from './database.ts';
import { dataUnit } from './disk.ts';
import { DataMachine } from './machines.ts';
import type { DataWorld } from './machines.ts';
import { clusterName, Repository } from './repository.ts';

export const stepMs = 250;
/** After this time, a machine has lost its lease, and the leader has said what it waits for. */
export const longOutageMs = 40_000;
export const finishMs = 180_000;
export const explainer = createExplainer();

/** What the API and the leader need for their requests. */
type Writer = PlanningWriteContext & Omit<DataOperationContext, 'log' | 'machines'>;

/** The cluster of one seed with its database, and what all parts of the scenario do with them. */
export class DataRig {
  readonly cluster = new RestoredCluster(3);
  readonly world: DataWorld;
  readonly database: Database;
  readonly trace: Trace;
  readonly counts: Record<string, number> = {};
  violation: Violation | null = null;

  constructor({ seed, print }: SimulationOptions) {
    const { clock } = this.cluster;
    const random = new Random(seed);
    const machines = this.cluster.machines.map((machine) => new DataMachine(machine));
    const method = random.chance(0.5) ? 'dump' : 'stopped';
    const repository = new Repository(method, clock.now());
    this.trace = new Trace(() => clock.monotonic(), print);
    this.world = { clock, random, machines, method, repository, say: this.trace.say, flaw: null };
    this.database = new Database(this.world, (invariant, seen) => this.report(invariant, seen));
  }

  /** Without `via`, it uses any musterd that runs. */
  writer(via = this.world.machines.find(({ process }) => process !== null)): Writer {
    if (via === undefined) throw new Error('no musterd runs');
    return {
      units: via.machine.registry.units,
      inspector: { status: () => Promise.reject(new Error('systemctl is not simulated')) },
      self: { machineId: via.machine.id },
      explainer,
      clock: this.cluster.clock,
      origin: { by: 'user', at: Math.floor(this.cluster.clock.now()) },
      signal: new AbortController().signal,
    };
  }

  async snapshot(via?: DataMachine): Promise<ClusterSnapshot> {
    const view = await this.writer(via).units.cluster();
    const snapshot = view.snapshot();
    await view.close();
    return snapshot;
  }

  async operation(): Promise<DataOperation | undefined> {
    return (await this.snapshot()).dataOperations.get(dataUnit);
  }

  async pass(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= stepMs) {
      await this.cluster.clock.advance(Math.min(left, stepMs));
      this.database.write();
    }
  }

  /** Lets time pass until the API has answered a request. @returns the reason of a refusal */
  async ask(what: string, call: Promise<unknown>): Promise<string | null> {
    const answer = call.then(
      () => null,
      (error: unknown) => {
        if (!(error instanceof MusterError)) throw error;
        return error.message;
      },
    );
    const isAnswered = answer.then(() => true);
    do await this.pass(stepMs);
    while (!(await Promise.race([isAnswered, Promise.resolve(false)])));

    const refusal = await answer;
    this.trace.say('user', refusal === null ? what : `${what} is refused: ${refusal}`);
    return refusal;
  }

  /** Ends the machine's musterd, and with `power` also its units. */
  async stop(victim: DataMachine, fault: 'power' | 'crash'): Promise<void> {
    if (fault === 'power') {
      victim.disk.losePower();
      victim.machine.reboot();
    }
    victim.process = null;
    await victim.machine.kill(4_000);
  }

  start(victim: DataMachine): void {
    victim.process = {};
    victim.machine.start();
  }

  /** Takes a snapshot, and stores what the machine would report about the repository. */
  async backUp(isUnchecked: boolean): Promise<void> {
    const { clock, machines, repository } = this.world;
    const rows = machines.find((each) => each.isUnitRunning)?.disk.live?.rows;
    if (rows === undefined) return;
    const at = Math.floor(clock.now());
    repository.add({ at, rows, isUnchecked });
    this.trace.say('backup', `${rows.length} rows${isUnchecked ? ', unchecked' : ''}`);

    const { timer } = backupUnitsOf(dataUnit);
    const summary = summarizeSnapshots(repository.snapshots(), { cluster: clusterName });
    const record = {
      incarnation: (await this.snapshot()).units.get(timer)?.createRevision,
      stamp: at,
      lastSuccess: at,
      snapshots: { listedAt: at, ...summary },
    };
    this.cluster.store.put(`/muster/timer/${timer}`, JSON.stringify(record));
  }

  /** Lets each machine that runs report its directories. */
  async reportDirectories(): Promise<void> {
    const { machineData, pins } = await this.snapshot();
    for (const own of this.world.machines.filter(({ process }) => process !== null)) {
      const { id } = own.machine;
      const stored = machineData.get(id);
      const directories = own.disk.describe(pins.get(dataUnit)?.machine === id);
      if (JSON.stringify(stored?.directories) === JSON.stringify(directories)) continue;
      const data = { machine: id, hostname: id, directories, modRevision: 0 };
      const { dataOperations } = this.writer(own).units;
      await dataOperations.writeMachineData(id, data, stored?.modRevision ?? 0);
    }
    await this.pass(stepMs);
  }

  count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  }

  report(invariant: Invariant, seen: string): void {
    this.trace.say('check', `${invariant}: ${seen}`);
    this.violation ??= { invariant, about: [dataUnit], seen, at: this.cluster.clock.monotonic() };
  }
}
