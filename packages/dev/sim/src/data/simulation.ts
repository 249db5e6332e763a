import { cancelDataOperation, requestDataOperation } from '@muster/control/data/request-operation';
import { requestDataUndo } from '@muster/control/data/request-undo';
import { runDataOperations } from '@muster/control/data/run-operations';
import { findClusterProblems } from '@muster/control/problems/find-problems';
import { applyProject } from '@muster/control/projects/apply-project';
import { writeUnits } from '@muster/control/units/write-units';
import { canUndoDataRestore, MusterError } from '@muster/core';
import type { DataOperation } from '@muster/core';
import { createExplainer } from '@muster/scheduler';
import { FakeSystemd } from '@muster/systemd';
import type { Invariant, Violation } from '../checks/invariants.ts';
import { Random } from '../random.ts';
import { RestoredCluster } from '../restores/restored-cluster.ts';
import type { Backup } from '../restores/restored-cluster.ts';
import type { Outcome, SimulationOptions } from '../run.ts';
import { Trace } from '../trace.ts';
import { Database } from './database.ts';
import { dataUnit } from './disk.ts';
import { DataMachine, simulatedDataMachines, snapshotId } from './machines.ts';
import type { DataWorld, Flaw } from './machines.ts';

type LeaderContext = Parameters<typeof runDataOperations>[0];
/** Changes what the leader works with, to show that an invariant notices a defect. */
export type DataDefect = (context: LeaderContext) => LeaderContext;

interface Request {
  readonly kind: DataOperation['kind'];
  readonly source: DataMachine;
  readonly target: DataMachine;
}

const stepMs = 250;
/** After this time, a machine has lost its lease, and the leader has said what it waits for. */
const longOutageMs = 40_000;
const finishMs = 180_000;
const operationsPerMinute = 3;
const explainer = createExplainer();
const ignore = (): void => undefined;
const log = { debug: ignore, info: ignore, warn: ignore, error: ignore };

function unitFile(method: DataWorld['method']): string {
  const backup =
    method === 'dump' ? 'BackupCommand=/bin/dump\nRestoreCommand=/bin/load' : 'BackupStop=yes';
  const service = '[Service]\nExecStart=/bin/db\nExecStop=/bin/sleep 1\nStateDirectory=db';
  return `${service}\n[X-Fleet]\nSticky=yes\nBackup=daily\n${backup}\n`;
}

/**
 * One seed of the scenario `data`. A database is moved and restored while machines fail. In the end,
 * the cluster is restored from a backup that was made during the last operation.
 */
export class DataSimulation {
  readonly #options: SimulationOptions;
  readonly #cluster = new RestoredCluster(3);
  readonly #world: DataWorld;
  readonly #database: Database;
  readonly #trace: Trace;
  readonly #counts: Record<string, number> = {};
  #violation: Violation | null = null;

  constructor(options: SimulationOptions, defect: DataDefect = (same) => same) {
    const { clock } = this.#cluster;
    const random = new Random(options.seed);
    const machines = this.#cluster.machines.map((machine) => new DataMachine(machine));
    const method = random.chance(0.5) ? 'dump' : 'stopped';
    this.#options = options;
    this.#trace = new Trace(() => clock.monotonic(), options.print);
    this.#world = { clock, random, machines, method, say: this.#trace.say, flaw: null };
    this.#database = new Database(this.#world, (invariant, seen) => this.#report(invariant, seen));
    for (const each of machines) this.#equip(each, defect);
  }

  async run(): Promise<Outcome> {
    const cluster = this.#cluster;
    await cluster.start();
    await cluster.setCredential('shop-backup.env', 'RESTIC_PASSWORD=a');
    const units = [
      { name: dataUnit, file: unitFile(this.#world.method), desiredState: 'launched' as const },
    ];
    await applyProject(this.#writer(), 'shop', { units });
    await this.#pass(15_000);
    let backups: Backup[] = [];
    const operations = this.#options.minutes * operationsPerMinute;
    for (let i = 0; i < operations && this.#violation === null; i += 1)
      backups = await this.#operate();
    if (this.#violation === null && backups.length > 0)
      await this.#restoreCluster(this.#world.random.pick(backups));
    const violation = this.#violation;
    const trace = violation === null ? [] : this.#trace.last(60);
    await cluster.stop();
    return {
      seed: this.#options.seed,
      violation,
      trace,
      // --shrink cannot leave out the faults of this scenario.
      faults: 0,
      digest: this.#trace.digest(),
      virtualMs: cluster.clock.monotonic(),
      counts: this.#counts,
    };
  }

  #equip(own: DataMachine, defect: DataDefect): void {
    const { machine } = own;
    machine.systemd = new FakeSystemd(this.#cluster.clock, {
      asked: ignore,
      ran: (unit) => unit === dataUnit && this.#database.start(own),
      state: (unit, state) => {
        if (unit !== dataUnit) return;
        this.#trace.say(machine.id, `${unit} is ${state}`);
        own.isUnitRunning = state !== 'inactive' && state !== 'failed';
      },
    });
    const machines = simulatedDataMachines(this.#world);
    machine.overrides = {
      facts: { apiUrl: `https://${machine.address}` },
      scheduler: {
        whileLeading: ({ view }, signal) =>
          runDataOperations(defect({ ...this.#writer(own), log, machines }), view, signal),
      },
    };
  }

  /** Carries out one operation with faults. @returns backups of the cluster from its course */
  async #operate(): Promise<Backup[]> {
    const { random, machines } = this.#world;
    const source = machines.find((each) => each.isUnitRunning);
    if (source === undefined) throw new Error('the database has not started');
    const kind = random.chance(0.5) ? 'move' : 'restore';
    const target = random.pick(machines.filter((each) => kind === 'restore' || each !== source));
    const request = { kind, source, target } as const;
    // A move refuses a machine with old data, and asks the user to rename them.
    if (kind === 'move') target.disk.putAside();
    this.#database.beginOperation(source, kind === 'restore');
    this.#world.flaw = this.#chooseFlaw(kind);
    this.#trace.say('flaw', this.#world.flaw ?? 'none');

    const backups: Backup[] = [];
    this.#cluster.onCommit = (keys) => {
      if (keys.some((key) => key.includes('/data-operation/')))
        backups.push(this.#cluster.store.backup());
    };
    await this.#request(request);
    const operation = await this.#finish(request, await this.#injectFaults(request));
    if (operation !== undefined && canUndoDataRestore(operation) && random.chance(0.3)) {
      await this.#requestUndo();
      await this.#finish(request, await this.#injectFaults(request));
    }
    this.#cluster.onCommit = ignore;
    return backups;
  }

  #chooseFlaw(kind: Request['kind']): Flaw | null {
    const { random, method } = this.#world;
    if (!random.chance(0.5)) return null;
    if (kind === 'restore' && method === 'dump' && random.chance(0.4)) return 'load fails';
    return random.chance(0.7) ? 'start fails' : 'start fails after a write';
  }

  /** Returns whether the operation has met a fault. */
  async #injectFaults(request: Request): Promise<boolean> {
    const { random, flaw } = this.#world;
    let isDisturbed = false;
    for (let faults = random.below(4); faults > 0; faults -= 1) {
      // The way back is short and comes late, so random times would rarely hit it.
      const aimsAtWayBack = flaw !== null && random.chance(0.5);
      while (aimsAtWayBack && (await this.#isBeforeWayBack())) await this.#pass(stepMs);
      if (aimsAtWayBack && flaw === 'start fails' && random.chance(0.5)) await this.#awaitPutBack();
      else await this.#pass(random.between(0, aimsAtWayBack ? 2_000 : 7_000));

      const operation = await this.#operation();
      if (operation === undefined || operation.result !== undefined) break;
      this.#count(`faults in a ${request.kind}: ${operation.phase}`);
      isDisturbed = true;
      await this.#disturb(request, operation);
    }
    return isDisturbed;
  }

  async #isBeforeWayBack(): Promise<boolean> {
    const operation = await this.#operation();
    return (
      operation !== undefined &&
      operation.result === undefined &&
      operation.error === undefined &&
      !operation.isUndo
    );
  }

  /** A move puts the old data back within a fraction of a second. */
  async #awaitPutBack(): Promise<void> {
    for (let ms = 0; ms < 5_000; ms += stepMs) {
      if ((await this.#operation())?.wayBack !== undefined) return;
      await this.#pass(stepMs);
    }
  }

  async #requestUndo(): Promise<void> {
    this.#database.expectUndo();
    await this.#ask('undo', requestDataUndo(this.#writer(), dataUnit));
  }

  async #request({ kind, target }: Request): Promise<void> {
    const { id: machine } = target.machine;
    if (kind === 'restore') this.#database.expectRestore();
    const request = { kind, machine, ...(kind === 'restore' && { snapshot: snapshotId }) };
    await this.#ask(
      `${kind} to ${machine}`,
      requestDataOperation(this.#writer(), dataUnit, request),
    );
  }

  /** Lets time pass until the API has accepted or refused a request. */
  async #ask(what: string, call: Promise<unknown>): Promise<void> {
    const answer = call.then(
      () => this.#trace.say('user', what),
      (error: unknown) => {
        if (!(error instanceof MusterError)) throw error;
        this.#trace.say('user', `${what} is refused: ${error.message}`);
      },
    );
    const isAnswered = answer.then(() => true);
    do await this.#pass(stepMs);
    while (!(await Promise.race([isAnswered, Promise.resolve(false)])));
  }

  async #disturb({ kind, source, target }: Request, operation: DataOperation): Promise<void> {
    const { random, machines } = this.#world;
    const fault = random.weighted({ power: 4, crash: 3, cut: 2, etcd: 1, cancel: 1 });
    if (fault === 'cancel')
      return this.#ask('cancel', cancelDataOperation(this.#writer(), dataUnit));
    if (fault === 'etcd') {
      this.#trace.say('etcd', 'is down');
      this.#cluster.takeStoreAway(true);
      await this.#pass(random.spread(500, 20_000));
      this.#cluster.takeStoreAway(false);
      return this.#pass(5_000);
    }
    const leaderId = (await this.#snapshot()).leader?.machine;
    const leader = machines.find(({ machine }) => machine.id === leaderId) ?? target;
    const role = random.pick(['leader', 'source', 'target'] as const);
    const victim = { leader, source, target }[role];
    this.#count(`lost: ${role}`);
    // A restore on another machine takes an absent source for dead, as a failover does.
    const left = operation.isUndo ? target : source;
    const isPresumedDead = kind === 'restore' && victim === left && source !== target;
    if (victim === leader && operation.wayBack === 'begun')
      this.#count(`lost leaders while a ${kind} goes back`);
    await this.#lose(victim, isPresumedDead ? 'power' : fault);
  }

  /** A machine that is `cut` has lost only etcd, so that a former leader still reaches the others. */
  async #lose(victim: DataMachine, fault: 'power' | 'crash' | 'cut'): Promise<void> {
    const { random, machines } = this.#world;
    const { machine } = victim;
    this.#trace.say(machine.id, `fault: ${fault}`);
    if (fault === 'power') {
      victim.disk.losePower();
      machine.reboot();
    }
    if (fault === 'cut') this.#cluster.store.outage(true, machine.id);
    else {
      victim.process = null;
      await machine.kill(4_000);
    }
    const isLong = random.chance(0.4);
    await this.#pass(isLong ? longOutageMs : random.spread(100, 12_000));
    if (isLong) await this.#checkExplained(machines.find((each) => each !== victim));
    this.#trace.say(machine.id, 'is back');
    if (fault === 'cut') this.#cluster.store.outage(false, machine.id);
    else {
      victim.process = {};
      machine.start();
    }
    await this.#pass(2_000);
  }

  /** Waits for the end, and runs one more command if `status` asks for that. */
  async #finish(request: Request, isDisturbed: boolean): Promise<DataOperation | undefined> {
    let operation = await this.#awaitResult();
    const what = operation?.isUndo ? 'undo' : request.kind;
    this.#count(`${what}: ${operation?.result}`);
    this.#checkResult(operation, isDisturbed);

    const { flaw } = this.#world;
    if (operation?.wayBack === 'done' && !operation.isUndo)
      this.#count(`a ${what} goes back: ${flaw}`);
    this.#world.flaw = null;

    if (operation?.phase !== 'over') {
      await this.#checkExplained();
      this.#count('repeated commands');
      const undoes =
        operation !== undefined &&
        canUndoDataRestore(operation) &&
        (operation.isUndo || this.#world.random.chance(0.5));
      await (undoes ? this.#requestUndo() : this.#request(request));
      operation = await this.#awaitResult();
    } else if (operation.hasStartFailed) {
      this.#count(`a ${what} keeps both copies: ${flaw}`);
      const start = [{ name: dataUnit, desiredState: 'launched' as const, restart: true }];
      await this.#ask('repairs and starts it', writeUnits(this.#writer(), start, { by: 'user' }));
    }

    await this.#pass(15_000);
    this.#checkRunning(request, operation);
    this.#database.checkRows();
    return operation;
  }

  #checkResult(operation: DataOperation | undefined, isDisturbed: boolean): void {
    const { flaw } = this.#world;
    const { result, phase, wayBack, isCanceled } = operation ?? {};
    if (isCanceled && phase !== 'over') this.#report('N4', 'it was canceled, but not undone');
    if (flaw !== null && result === 'done') this.#report('N5', `it is done, although the ${flaw}`);
    if (isDisturbed) return;

    if (flaw === null && result !== 'done') this.#report('N4', 'it fails without a fault');
    if (flaw !== null && flaw !== 'start fails after a write' && wayBack !== 'done')
      this.#report('N5', `the ${flaw}, and it does not go back`);
  }

  #checkRunning({ source, target }: Request, operation: DataOperation | undefined): void {
    const { phase, result, wayBack, isUndo, hasStartFailed } = operation ?? {};
    const hasNewData = wayBack !== 'done' && (isUndo || result === 'done' || hasStartFailed);
    const expected = hasNewData ? target : source;
    if (phase !== 'over') this.#report('N4', `it stays ${phase}`);
    if (!expected.isUnitRunning)
      this.#report('N4', `it is ${result}, but nothing runs on ${expected.machine.id}`);
    else if (!hasNewData && !this.#database.runsOnOriginal)
      this.#report('N5', `it is ${result}, but the unit lacks its old data`);
  }

  async #awaitResult(): Promise<DataOperation | undefined> {
    for (let ms = 0; ms < finishMs; ms += 1_000) {
      await this.#pass(1_000);
      const operation = await this.#operation();
      if (operation?.result === undefined) continue;
      this.#trace.say('result', `${operation.result} ${operation.phase} ${operation.error ?? ''}`);
      return operation;
    }
    this.#report('N4', 'the operation does not end, although all machines are back');
    return undefined;
  }

  async #restoreCluster(backup: Backup): Promise<void> {
    await this.#cluster.restore(backup);
    await this.#cluster.bringBack();
    const phase = (await this.#operation())?.phase;
    this.#trace.say('user', `restores a backup from the phase ${phase}`);
    this.#count(`restored backups: ${phase}`);
    await this.#cluster.accept(0);
    await this.#pass(20_000);
    await this.#checkExplained();
    await this.#cluster.replace(dataUnit);
    await this.#pass(20_000);
    this.#database.checkRows();
  }

  async #checkExplained(via?: DataMachine): Promise<void> {
    const snapshot = await this.#snapshot(via);
    const phase = snapshot.dataOperations.get(dataUnit)?.phase ?? 'over';
    if (phase === 'over') return;
    const known = { snapshot, now: this.#cluster.clock.now(), silentSince: null };
    const isListed = findClusterProblems(known, explainer).some(
      ({ code }) => code === 'move-unfinished' || code === 'data-restore-unfinished',
    );
    if (isListed) this.#count('waits in status');
    else this.#report('N4', `it stays ${phase}, and status does not say so`);
  }

  #writer(via?: DataMachine) {
    const machine = via?.machine ?? this.#cluster.machine(1);
    return {
      units: machine.registry.units,
      inspector: { status: () => Promise.reject(new Error('systemctl is not simulated')) },
      self: { machineId: machine.id },
      explainer,
      clock: this.#cluster.clock,
      origin: { by: 'user' },
      signal: new AbortController().signal,
    };
  }

  async #snapshot(via?: DataMachine) {
    const view = await this.#writer(via).units.cluster();
    const snapshot = view.snapshot();
    await view.close();
    return snapshot;
  }

  async #operation(): Promise<DataOperation | undefined> {
    return (await this.#snapshot()).dataOperations.get(dataUnit);
  }

  async #pass(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= stepMs) {
      await this.#cluster.clock.advance(Math.min(left, stepMs));
      this.#database.write();
    }
  }

  #count(what: string): void {
    this.#counts[what] = (this.#counts[what] ?? 0) + 1;
  }

  #report(invariant: Invariant, seen: string): void {
    this.#trace.say('check', `${invariant}: ${seen}`);
    this.#violation ??= { invariant, about: [dataUnit], seen, at: this.#cluster.clock.monotonic() };
  }
}
