import { backupSecretIn } from '@muster/core/data/backup-job';
import {
  canCancelDataOperation,
  dataOperationHelperPrefix,
} from '@muster/core/model/data-operation';
import type { DataOperation, DataOperationState } from '@muster/core/model/data-operation';
import type { Clock } from '@muster/core/runtime/clock';
import {
  ConflictError,
  messageOf,
  StoreUnavailableError,
  StoreUntrustedError,
  tryOrNull,
} from '@muster/core/runtime/errors';
import { linkSignals, untilAborted } from '@muster/core/runtime/signals';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import { helperFile } from '@muster/data/operations/helper-units';
import {
  ContactLostError,
  LockRefusedError,
  MachineAbsentError,
  StepKilledError,
} from '@muster/data/operations/host';
import type {
  DataCluster,
  DataOperationHost,
  DataScript,
  DataSteps,
} from '@muster/data/operations/host';
import type { ExecTargetBody } from '@muster/protocol/bodies';
import { awaitStart } from './await-start.ts';
import { awaitCondition, destroyHelper, leaderCluster, originOf } from './leader-cluster.ts';
import type { OperationTask } from './leader-cluster.ts';

const helperLoadMs = 60_000;
const progressIntervalMs = 2000;
const retryPauseMs = 2000;
/** This outlasts a restart of musterd, and the lock of a leader that has lost power. */
const briefOutageMs = 90_000;
/** This outlasts a reboot. Much later, a restore might replace data that somebody has repaired. */
const restoreOutageMs = 15 * 60_000;
const maxMessages = 200;

/** A restore that goes back to another machine needs a second helper there. */
function leaderHelperName({ kind, unit, to, requestedAt }: DataOperation, machine = to): string {
  const role = kind === 'restore' && machine !== to ? 'back-' : '';
  return `${dataOperationHelperPrefix}${role}${requestedAt}-${parseUnitName(unit).stem.replace('@', ':')}.service`;
}

export function leaderHelperNames(operation: DataOperation): string[] {
  const machines = [operation.to, operation.original?.machine];
  return [...new Set(machines.map((machine) => leaderHelperName(operation, machine)))];
}

/** Whether the error says nothing about the operation, so that a new task has to continue it. */
export function isStoreError(error: unknown): boolean {
  return [StoreUnavailableError, StoreUntrustedError, ConflictError].some(
    (type) => error instanceof type,
  );
}

/** Lets the procedure of a move or restore run in the leader, with its state in the record. */
export class LeaderDataOperationHost implements DataOperationHost {
  readonly cluster: DataCluster;
  readonly clock: Clock;
  readonly canceled: AbortSignal;
  readonly #task: OperationTask;
  readonly #goneSignals = new Map<string, AbortSignal>();
  /** Whether a lock may still belong to an earlier try of this operation. */
  #isResumed: boolean;
  #failing: { readonly stage: string; readonly since: number } | null = null;
  #nextProgressAt = 0;

  constructor(task: OperationTask, isResumed: boolean) {
    this.#task = task;
    this.#isResumed = isResumed;
    this.cluster = leaderCluster(task);
    this.clock = task.context.clock;
    this.canceled = task.operation.canceled;
  }

  state(): DataOperation {
    return this.#task.operation.record;
  }

  save(changes: Partial<DataOperationState>): Promise<void> {
    return this.#task.operation.save(changes);
  }

  assertInCharge(): Promise<void> {
    return this.save({});
  }

  async helperOn(machine: string): Promise<ExecTargetBody> {
    const { context, view } = this.#task;
    const { kind, unit, id, timeoutMs = helperLoadMs } = this.state();
    const name = leaderHelperName(this.state(), machine);
    const hostname = this.hostnameOf(machine);
    if (!view.snapshot().units.has(name)) {
      const owner = this.state().source ?? (await this.cluster.unit(unit));
      const secret = backupSecretIn(view.snapshot(), owner?.project);
      const file = helperFile(this.state(), secret, machine);
      await this.cluster.writeUnits([{ name, file, desiredState: 'loaded' }]);
    }
    await awaitCondition(this.#task, (waitedMs) => {
      this.#assertPresent(machine);
      const { states, assignments } = view.snapshot();
      const problem = states.get(name)?.get(machine)?.problem;
      if (problem === null && assignments.get(name)?.has(machine)) return null;
      if (canCancelDataOperation(this.state())) this.canceled.throwIfAborted();
      const obstacle = `${hostname} does not load ${name}: ${problem ?? 'see musterctl status'}`;
      if (waitedMs >= timeoutMs) throw new ContactLostError(obstacle);
      return obstacle;
    });
    const place = await this.cluster.runPlace(name, machine);
    if (this.#failing === null) {
      const run = { id, unit, machine, program: `data-${kind}`, origin: originOf(this.#task) };
      await context.units.noteRun({ type: 'run', ...run });
    }
    return place;
  }

  steps(place: ExecTargetBody, script: DataScript, id: string): DataSteps {
    return this.#task.context.machines.steps(place, script, id, this.#goneSignal(place.machine));
  }

  awaitStart(units: readonly string[]): ReturnType<typeof awaitStart> {
    const { to, isUndo, original } = this.state();
    const machine = isUndo ? (original?.machine ?? to) : to;
    return awaitStart(this.#task, units, () => this.#assertPresent(machine));
  }

  hostnameOf(machine: string): string {
    const { machines, hostnames } = this.#task.view.snapshot();
    return machines.get(machine)?.hostname ?? hostnames?.get(machine) ?? machine;
  }

  say(line: string): Promise<void> {
    const messages = [...this.state().messages, line].slice(0, maxMessages);
    this.#nextProgressAt = this.clock.monotonic() + progressIntervalMs;
    return this.#task.operation.save({ messages, bytes: undefined, waitsFor: undefined });
  }

  showBytes(bytes: number): void {
    if (this.clock.monotonic() < this.#nextProgressAt) return;
    this.#nextProgressAt = this.clock.monotonic() + progressIntervalMs;
    // A failed write ends the task, and with it the transfer.
    this.#task.operation.save({ bytes }).catch(() => {});
  }

  async shouldRetry(error: unknown): Promise<boolean> {
    const { operation } = this.#task;
    if (isStoreError(error)) operation.end(error);
    operation.ended.throwIfAborted();
    const { phase, attempts, waitsFor, wayBack, error: failure } = this.state();
    const outage = this.#describeOutage();
    const isTemporary =
      error instanceof ContactLostError ||
      (error instanceof LockRefusedError && (this.#isResumed || failure !== undefined)) ||
      outage !== null;
    if (!isTemporary || (this.canceled.aborted && phase !== 'reverting')) return false;
    const now = this.clock.monotonic();
    const stage = `${phase} ${attempts} ${wayBack} ${failure}`;
    const limitMs = this.#retryLimitMs(error);
    if (this.#failing?.stage !== stage || limitMs === Infinity)
      this.#failing = { stage, since: now };
    if (now - this.#failing.since >= limitMs) return false;
    this.#isResumed = true;
    // Readers see this text, so it must not have the output of a step.
    const why =
      error instanceof StepKilledError
        ? 'a step was interrupted, and is tried again'
        : messageOf(error);
    const obstacle = outage ?? why;
    if (waitsFor !== obstacle) await operation.save({ waitsFor: obstacle, bytes: undefined });
    await this.clock.sleep(retryPauseMs, operation.ended);
    return true;
  }

  /** Removes the helpers, and stores the result. */
  async end(changes: Pick<DataOperation, 'result' | 'error'>): Promise<void> {
    for (const name of leaderHelperNames(this.state())) await destroyHelper(this.#task, name);
    const endedAt = this.clock.now();
    await this.#task.operation.save({ ...changes, endedAt, bytes: undefined, waitsFor: undefined });
  }

  /** A restarted musterd runs steps before it has registered, but until then every plan is refused. */
  #describeOutage(): string | null {
    const { to, from = to } = this.state();
    if (this.#isAbsent(to)) return `${this.hostnameOf(to)} is down`;
    const { machines } = this.#task.view.snapshot();
    const away = [to, from].find((id) => machines.get(id)?.awaySince != null);
    return away === undefined ? null : `musterd was stopped on ${this.hostnameOf(away)}`;
  }

  /** An operation waits for an absent machine only if the units cannot run without that machine. */
  #retryLimitMs(error: unknown): number {
    const { kind, phase, to, original, wayBack } = this.state();
    const hasFailed = this.state().error !== undefined;
    if (kind === 'move') {
      const hasLostTarget = error instanceof MachineAbsentError && error.machine === to;
      if (phase === 'switching') return hasLostTarget && original !== undefined ? 0 : Infinity;
    } else if (wayBack !== undefined) {
      const onlyLeavesTarget = wayBack === 'done' && to !== original?.machine;
      if (!(onlyLeavesTarget && this.#isAbsent(to))) return restoreOutageMs;
    } else if (phase === 'starting') {
      if (!hasFailed || this.#isAbsent(to)) return Infinity;
    } else if ((phase === 'stopped' || phase === 'switching') && !hasFailed) return restoreOutageMs;

    return error instanceof MachineAbsentError || this.#isAbsent(to) ? 0 : briefOutageMs;
  }

  /** Returns a signal that aborts when the machine loses its lease, or the task ends. */
  #goneSignal(machine: string): AbortSignal {
    const known = this.#goneSignals.get(machine);
    if (known?.aborted === false) return known;
    const absent = new AbortController();
    const { signal } = linkSignals([this.#task.operation.ended, absent.signal]);
    const error = new MachineAbsentError(machine, this.hostnameOf(machine));
    const unsubscribe = this.#task.view.onChange(() => {
      if (tryOrNull(() => this.#isAbsent(machine))) absent.abort(error);
    });
    void untilAborted(signal).then(unsubscribe);
    this.#goneSignals.set(machine, signal);
    return signal;
  }

  #assertPresent(machine: string): void {
    const hostname = this.hostnameOf(machine);
    if (this.#isAbsent(machine)) throw new MachineAbsentError(machine, hostname);
  }

  #isAbsent(machine: string): boolean {
    return !this.#task.view.snapshot().machines.has(machine);
  }
}
