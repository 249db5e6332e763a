import { cancelDataOperation, requestDataOperation } from '@muster/control/data/request-operation';
import { requestDataUndo } from '@muster/control/data/request-undo';
import { runDataOperations } from '@muster/control/data/run-operations';
import { findClusterProblems } from '@muster/control/problems/find-problems';
import { applyProject } from '@muster/control/projects/apply-project';
import { writeUnits } from '@muster/control/units/write-units';
import { canUndoDataRestore } from '@muster/core/model/data-operation';
import type { DataOperation } from '@muster/core/model/data-operation';
import { FakeSystemd } from '@muster/systemd/fake/fake';
import type { Backup } from '../restores/restored-cluster.ts';
import type { Outcome, SimulationOptions } from '../run.ts';
import type { Database } from './database.ts';
import { dataUnit } from './disk.ts';
import { simulatedDataMachines } from './machines.ts';
import type { DataMachine, DataWorld, Flaw } from './machines.ts';
import { Operator } from './operator.ts';
import type { StatusDefect } from './operator.ts';
import { Outage } from './outage.ts';
import { firstSnapshotId } from './repository.ts';
import { DataRig, explainer, finishMs, longOutageMs, stepMs } from './rig.ts';

type LeaderContext = Parameters<typeof runDataOperations>[0];
/** Changes what the leader works with, to show that an invariant notices a defect. */
export type DataDefect = (context: LeaderContext) => LeaderContext;

export interface DataDefects {
  readonly leader?: DataDefect;
  readonly status?: StatusDefect;
}

interface Request {
  readonly kind: DataOperation['kind'];
  readonly source: DataMachine;
  readonly target: DataMachine;
}

const operationsPerMinute = 3;
const ignore = (): void => undefined;
const log = { debug: ignore, info: ignore, warn: ignore, error: ignore };

function unitFile(method: DataWorld['method']): string {
  const backup =
    method === 'dump' ? 'BackupCommand=/bin/dump\nRestoreCommand=/bin/load' : 'BackupStop=yes';
  const service = '[Service]\nExecStart=/bin/db\nExecStop=/bin/sleep 1\nStateDirectory=db';
  return `${service}\n[X-Fleet]\nSticky=yes\nBackup=daily\n${backup}\n`;
}

/**
 * One seed of the scenario `data`. A database is moved and restored while machines fail, and
 * brought back after outages. In the end, the cluster is restored from a backup that was made during the last operation.
 */
export class DataSimulation {
  readonly #options: SimulationOptions;
  readonly #rig: DataRig;
  readonly #world: DataWorld;
  readonly #database: Database;
  readonly #operator: Operator;

  constructor(options: SimulationOptions, defects: DataDefects = {}) {
    this.#options = options;
    this.#rig = new DataRig(options);
    this.#world = this.#rig.world;
    this.#database = this.#rig.database;
    this.#operator = new Operator(this.#rig, defects.status ?? ((same) => same));
    for (const each of this.#world.machines) this.#equip(each, defects.leader ?? ((same) => same));
  }

  async run(): Promise<Outcome> {
    const cluster = this.#rig.cluster;
    await cluster.start();
    await cluster.setCredential('shop-backup.env', 'RESTIC_PASSWORD=a');
    const units = [
      { name: dataUnit, file: unitFile(this.#world.method), desiredState: 'launched' as const },
    ];
    await applyProject(this.#rig.writer(), 'shop', { units });
    await this.#rig.pass(15_000);
    let backups: Backup[] = [];
    const operations = this.#options.minutes * operationsPerMinute;
    for (let i = 0; i < operations && this.#rig.violation === null; i += 1) {
      if (i > 0) await new Outage(this.#rig, this.#operator).run();
      if (this.#rig.violation === null) backups = await this.#operate();
    }
    if (this.#rig.violation === null && backups.length > 0)
      await this.#restoreCluster(this.#world.random.pick(backups));
    const violation = this.#rig.violation;
    const trace = violation === null ? [] : this.#rig.trace.last(60);
    await cluster.stop();
    return {
      seed: this.#options.seed,
      violation,
      trace,
      // --shrink cannot leave out the faults of this scenario.
      faults: 0,
      digest: this.#rig.trace.digest(),
      virtualMs: cluster.clock.monotonic(),
      counts: this.#rig.counts,
    };
  }

  #equip(own: DataMachine, defect: DataDefect): void {
    const { machine } = own;
    machine.systemd = new FakeSystemd(this.#rig.cluster.clock, {
      asked: ignore,
      ran: (unit) => unit === dataUnit && this.#database.start(own),
      state: (unit, state) => {
        if (unit !== dataUnit) return;
        this.#rig.trace.say(machine.id, `${unit} is ${state}`);
        own.isUnitRunning = state !== 'inactive' && state !== 'failed';
      },
    });
    const machines = simulatedDataMachines(this.#world);
    machine.overrides = {
      facts: { apiUrl: `https://${machine.address}` },
      scheduler: {
        whileLeading: ({ view }, signal) =>
          runDataOperations(defect({ ...this.#rig.writer(own), log, machines }), view, signal),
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
    this.#rig.trace.say('flaw', this.#world.flaw ?? 'none');

    const backups: Backup[] = [];
    this.#rig.cluster.onCommit = (keys) => {
      if (keys.some((key) => key.includes('/data-operation/')))
        backups.push(this.#rig.cluster.store.backup());
    };
    await this.#request(request);
    const operation = await this.#finish(request, await this.#injectFaults(request));
    const isLatestRestore = operation?.kind === 'restore' && operation.previous === undefined;
    if (isLatestRestore && canUndoDataRestore(operation) && random.chance(0.3)) {
      await this.#requestUndo();
      await this.#finish(request, await this.#injectFaults(request));
    }
    this.#rig.cluster.onCommit = ignore;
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
      while (aimsAtWayBack && (await this.#isBeforeWayBack())) await this.#rig.pass(stepMs);
      if (aimsAtWayBack && flaw === 'start fails' && random.chance(0.5)) await this.#awaitPutBack();
      else await this.#rig.pass(random.between(0, aimsAtWayBack ? 2_000 : 7_000));

      const operation = await this.#rig.operation();
      if (operation === undefined || operation.result !== undefined) break;
      this.#rig.count(`faults in a ${request.kind}: ${operation.phase}`);
      isDisturbed = true;
      await this.#disturb(request, operation);
    }
    return isDisturbed;
  }

  async #isBeforeWayBack(): Promise<boolean> {
    const operation = await this.#rig.operation();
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
      if ((await this.#rig.operation())?.wayBack !== undefined) return;
      await this.#rig.pass(stepMs);
    }
  }

  async #requestUndo(): Promise<void> {
    this.#database.expectUndo();
    await this.#rig.ask('undo', requestDataUndo(this.#rig.writer(), dataUnit));
  }

  async #request({ kind, target }: Request): Promise<void> {
    const { id: machine } = target.machine;
    if (kind === 'restore') this.#database.expectRestore();
    const request = { kind, machine, ...(kind === 'restore' && { snapshot: firstSnapshotId }) };
    await this.#rig.ask(
      `${kind} to ${machine}`,
      requestDataOperation(this.#rig.writer(), dataUnit, request),
    );
  }

  async #disturb({ kind, source, target }: Request, operation: DataOperation): Promise<void> {
    const { random, machines } = this.#world;
    const fault = random.weighted({ power: 4, crash: 3, cut: 2, etcd: 1, cancel: 1 });
    if (fault === 'cancel') {
      await this.#rig.ask('cancel', cancelDataOperation(this.#rig.writer(), dataUnit));
      return;
    }
    if (fault === 'etcd') {
      this.#rig.trace.say('etcd', 'is down');
      this.#rig.cluster.takeStoreAway(true);
      await this.#rig.pass(random.spread(500, 20_000));
      this.#rig.cluster.takeStoreAway(false);
      return this.#rig.pass(5_000);
    }
    const leaderId = (await this.#rig.snapshot()).leader?.machine;
    const leader = machines.find(({ machine }) => machine.id === leaderId) ?? target;
    const role = random.pick(['leader', 'source', 'target'] as const);
    const victim = { leader, source, target }[role];
    this.#rig.count(`lost: ${role}`);
    // A restore on another machine takes an absent source for dead, as a failover does.
    const left = operation.isUndo ? target : source;
    const isPresumedDead = kind === 'restore' && victim === left && source !== target;
    if (victim === leader && operation.wayBack === 'begun')
      this.#rig.count(`lost leaders while a ${kind} goes back`);
    await this.#lose(victim, isPresumedDead ? 'power' : fault);
  }

  /** A machine that is `cut` has lost only etcd, so that a former leader still reaches the others. */
  async #lose(victim: DataMachine, fault: 'power' | 'crash' | 'cut'): Promise<void> {
    const { random, machines } = this.#world;
    const { machine } = victim;
    this.#rig.trace.say(machine.id, `fault: ${fault}`);
    if (fault === 'cut') this.#rig.cluster.store.outage(true, machine.id);
    else await this.#rig.stop(victim, fault);
    const isLong = random.chance(0.4);
    await this.#rig.pass(isLong ? longOutageMs : random.spread(100, 12_000));
    if (isLong) await this.#checkExplained(machines.find((each) => each !== victim));
    this.#rig.trace.say(machine.id, 'is back');
    if (fault === 'cut') this.#rig.cluster.store.outage(false, machine.id);
    else this.#rig.start(victim);
    await this.#rig.pass(2_000);
  }

  /** Waits for the end, and runs one more command if `status` asks for that. */
  async #finish(request: Request, isDisturbed: boolean): Promise<DataOperation | undefined> {
    let operation = await this.#awaitResult();
    const what = operation?.isUndo ? 'undo' : request.kind;
    this.#rig.count(`${what}: ${operation?.result}`);
    this.#checkResult(operation, isDisturbed);

    const { flaw } = this.#world;
    if (operation?.wayBack === 'done' && !operation.isUndo)
      this.#rig.count(`a ${what} goes back: ${flaw}`);
    this.#world.flaw = null;

    if (operation?.phase !== 'over') {
      await this.#checkExplained();
      this.#rig.count('repeated commands');
      const undoes =
        operation !== undefined &&
        canUndoDataRestore(operation) &&
        (operation.isUndo || this.#world.random.chance(0.5));
      const [advice] = (await this.#operator.readStatus()).steps.filter(
        ({ code }) => code === (undoes && !operation?.isUndo ? 'undo' : 'repeat'),
      );
      if (undoes) this.#database.expectUndo();
      else if (request.kind === 'restore') this.#database.expectRestore();
      if (advice?.command) await this.#operator.type(advice.command);
      else this.#rig.report('N6', `status does not offer to ${undoes ? 'undo' : 'repeat'} it`);
      operation = await this.#awaitResult();
    } else if (operation.hasStartFailed) {
      this.#rig.count(`a ${what} keeps both copies: ${flaw}`);
      const start = [{ name: dataUnit, desiredState: 'launched' as const, restart: true }];
      await this.#rig.ask(
        'repairs and starts it',
        writeUnits(this.#rig.writer(), start, { by: 'user' }),
      );
    }

    await this.#rig.pass(15_000);
    this.#checkRunning(request, operation);
    this.#database.checkRows();
    return operation;
  }

  #checkResult(operation: DataOperation | undefined, isDisturbed: boolean): void {
    const { flaw } = this.#world;
    const { result, phase, wayBack, isCanceled } = operation ?? {};
    if (isCanceled && phase !== 'over') this.#rig.report('N4', 'it was canceled, but not undone');
    if (flaw !== null && result === 'done')
      this.#rig.report('N5', `it is done, although the ${flaw}`);
    if (isDisturbed) return;

    if (flaw === null && result !== 'done') this.#rig.report('N4', 'it fails without a fault');
    if (flaw !== null && flaw !== 'start fails after a write' && wayBack !== 'done')
      this.#rig.report('N5', `the ${flaw}, and it does not go back`);
  }

  #checkRunning({ source, target }: Request, operation: DataOperation | undefined): void {
    const { phase, result, wayBack, isUndo, hasStartFailed } = operation ?? {};
    const hasNewData = wayBack !== 'done' && (isUndo || result === 'done' || hasStartFailed);
    const expected = hasNewData ? target : source;
    if (phase !== 'over') this.#rig.report('N4', `it stays ${phase}`);
    if (!expected.isUnitRunning)
      this.#rig.report('N4', `it is ${result}, but nothing runs on ${expected.machine.id}`);
    else if (!hasNewData && !this.#database.runsOnOriginal)
      this.#rig.report('N5', `it is ${result}, but the unit lacks its old data`);
  }

  async #awaitResult(): Promise<DataOperation | undefined> {
    for (let ms = 0; ms < finishMs; ms += 1_000) {
      await this.#rig.pass(1_000);
      const operation = await this.#rig.operation();
      if (operation?.result === undefined) continue;
      this.#rig.trace.say(
        'result',
        `${operation.result} ${operation.phase} ${operation.error ?? ''}`,
      );
      return operation;
    }
    this.#rig.report('N4', 'the operation does not end, although all machines are back');
    return undefined;
  }

  async #restoreCluster(backup: Backup): Promise<void> {
    await this.#rig.cluster.restore(backup);
    await this.#rig.cluster.bringBack();
    const phase = (await this.#rig.operation())?.phase;
    this.#rig.trace.say('user', `restores a backup from the phase ${phase}`);
    this.#rig.count(`restored backups: ${phase}`);
    await this.#rig.cluster.accept(0);
    await this.#rig.pass(20_000);
    await this.#checkExplained();
    await this.#rig.cluster.replace(dataUnit);
    await this.#rig.pass(20_000);
    this.#database.checkRows();
  }

  async #checkExplained(via?: DataMachine): Promise<void> {
    const snapshot = await this.#rig.snapshot(via);
    const phase = snapshot.dataOperations.get(dataUnit)?.phase ?? 'over';
    if (phase === 'over') return;
    const known = { snapshot, now: this.#rig.cluster.clock.now(), silentSince: null };
    const isListed = findClusterProblems(known, explainer).some(
      ({ code }) => code === 'move-unfinished' || code === 'data-restore-unfinished',
    );
    if (isListed) this.#rig.count('waits in status');
    else this.#rig.report('N4', `it stays ${phase}, and status does not say so`);
  }
}
