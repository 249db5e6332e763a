import type {
  ChangedRecords,
  ClusterSnapshot,
  ClusterView,
} from '@muster/core/interfaces/cluster-view';
import type { PlacementExplainer } from '@muster/core/interfaces/explainer';
import type { Clock } from '@muster/core/runtime/clock';
import { messageOf, MusterError } from '@muster/core/runtime/errors';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import { linkSignals } from '@muster/core/runtime/signals';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { templateOf } from '@muster/core/unit-file/unit-name';
import type { WaitProgressLine, WaitRequest } from '@muster/protocol/bodies';
import { canGlobalUnitRun } from '../render/global-machines.ts';
import { storedFailureOfUnitFile } from '../rolling-updates/failed-file.ts';
import { RollingFailureDetector } from './rolling-failures.ts';
import { waitOutcome } from './wait-outcome.ts';
import type { AwaitedUnit } from './wait-outcome.ts';

export interface WaitForUnitsOptions {
  readonly view: ClusterView;
  readonly explainer: PlacementExplainer;
  readonly clock: Clock;
  readonly request: Required<WaitRequest>;
  readonly send: (lines: readonly WaitProgressLine[]) => void;
  /** Aborts when the client disconnects. */
  readonly signal: AbortSignal;
}

type PendingEntry = readonly [unit: string, why: string];

type Example = Extract<WaitProgressLine, { type: 'waiting' }>['examples'][number];

const none: ReadonlyMap<string, never> = new Map<string, never>();

/**
 * How long a wait must go without results, per unit in the cluster, before a `waiting` line is
 * explained. The first explanation builds a model of the whole cluster, which a launch can do without.
 */
const explainDelayMsPerUnit = 0.5;

/**
 * Watches the cluster until every unit has reached the state or failed, or until the timeout. Sends
 * a line for each of these units, and then `end`. Continues through an outage of etcd. Closes the
 * view.
 */
export async function waitForUnits(options: WaitForUnitsOptions): Promise<void> {
  const { view, clock, request, send, signal } = options;
  const over = new AbortController();
  const stop = (): void => over.abort('over');
  const { signal: ended, unlink } = linkSignals([over.signal, signal]);
  const wait = new Wait(options);
  const loop = new ReconcileLoop({
    clock,
    resyncMs: 1000,
    // Many changes arrive at once when many units start. After the pause one pass handles them.
    restMs: (passMs) => Math.min(200, Math.max(5, 4 * passMs)),
    savedRestMs: 100,
    // There may be no snapshot for a while. The `waiting` lines then give the reason.
    onFailure: (error) => wait.sendError(error),
    pass: async () => {
      await wait.check();
      if (wait.isOver()) stop();
    },
  });
  const unsubscribe = view.onChange(() => loop.kick());
  if (request.timeoutMs !== null) void clock.sleep(request.timeoutMs, ended).then(stop);
  await loop.run(ended);
  unsubscribe();
  await view.close();
  unlink();
  if (!signal.aborted) send([wait.end()]);
}

/** The progress of one wait. */
class Wait {
  readonly #options: WaitForUnitsOptions;
  /** Maps each pending unit to the reason why it has not reached the state yet. */
  readonly #pending: Map<string, string>;
  /** The pending units that no machine has. */
  readonly #unplaced = new Set<string>();
  /** The pending units that wait for their turn. It may never come if another unit has failed. */
  readonly #inTurn = new Set<string>();
  /** Pending units whose outcome also depends on other units, and is checked in every pass. */
  readonly #watched = new Set<string>();
  /** The number of pending units of each template, or of a unit without one. */
  readonly #left = new Map<string, number>();
  #hasCaughtUp: boolean;
  #done = 0;
  #failed = 0;
  #lastLine: number;
  #lastResult: number;

  constructor(options: WaitForUnitsOptions) {
    this.#options = options;
    this.#pending = new Map(options.request.units.map((name) => [name, 'not checked yet']));
    for (const name of this.#pending.keys()) this.#count(name, 1);
    this.#hasCaughtUp = options.request.afterRevision === 0;
    this.#lastLine = options.clock.monotonic();
    this.#lastResult = this.#lastLine;
  }

  isOver(): boolean {
    return this.#pending.size === 0;
  }

  /** Adds to the number of pending units in the unit's group, and returns it. */
  #count(name: string, more = 0): number {
    const group = templateOf(name) ?? name;
    const count = (this.#left.get(group) ?? 0) + more;
    this.#left.set(group, count);
    return count;
  }

  async check(): Promise<void> {
    const { view, request, send, clock } = this.#options;
    if (!this.#hasCaughtUp) {
      await view.atLeast(request.afterRevision, Math.min(2000, request.timeoutMs ?? 2000));
      this.#hasCaughtUp = true;
    }
    // `snapshot()` can throw. It must come before `changed()`, which returns each change only once.
    const snapshot = view.snapshot();
    const lines = this.#lines(snapshot, this.#affected(view.changed()));
    if (lines.length > 0) {
      send(lines);
      this.#lastLine = clock.monotonic();
      this.#lastResult = this.#lastLine;
    } else if (clock.monotonic() - this.#lastLine >= 2000) {
      const explainDelayMs = snapshot.units.size * explainDelayMsPerUnit;
      const isStuck = clock.monotonic() - this.#lastResult >= explainDelayMs;
      this.#sendWaiting((some) =>
        isStuck ? this.#withReasons(some) : some.map(([unit, why]) => ({ unit, why })),
      );
    }
  }

  /** Reports that the cluster cannot be read, as the reason why units are pending. */
  sendError(error: unknown): void {
    this.#sendWaiting((some) => some.map(([unit]) => ({ unit, why: messageOf(error) })));
  }

  /** Reports some of the pending units. */
  #sendWaiting(explain: (some: readonly PendingEntry[]) => Example[]): void {
    if (this.isOver()) return;
    const { send, clock } = this.#options;
    this.#lastLine = clock.monotonic();
    const examples = explain([...this.#pending].slice(0, 5));
    send([{ type: 'waiting', pending: this.#pending.size, examples }]);
  }

  end(): WaitProgressLine {
    const pending = this.#withReasons([...this.#pending]);
    return { type: 'end', done: this.#done, failed: this.#failed, pending };
  }

  /**
   * Adds why no machine has a unit, or why it waits for its turn. This is computed only here,
   * because it is expensive.
   */
  #withReasons(pending: readonly PendingEntry[]): Example[] {
    const reasons = this.#reasons(pending.map(([unit]) => unit));
    return pending.map(([unit, why]) => ({ unit, why: reasons.get(unit) ?? why }));
  }

  #reasons(units: readonly string[]): ReadonlyMap<string, string> {
    const { view, explainer } = this.#options;
    const turns = units.filter((unit) => this.#inTurn.has(unit));
    const hasUnplaced = units.some((unit) => this.#unplaced.has(unit));
    if (turns.length === 0 && !hasUnplaced) return new Map();
    try {
      const snapshot = view.snapshot();
      const pending = hasUnplaced ? explainer.pending(snapshot) : [];
      return new Map([
        ...pending
          .filter(({ unit }) => this.#unplaced.has(unit))
          .map(({ unit, reason }) => [unit, reason] as const),
        ...(turns.length === 0 ? [] : explainer.turns(snapshot, turns)),
      ]);
    } catch (error) {
      // There is no snapshot now, so the reasons from the last pass are used.
      if (error instanceof MusterError) return new Map();
      throw error;
    }
  }

  /** Returns the pending units that may have reached the state since the last pass. */
  #affected({ isAll, machines, files, ...changed }: ChangedRecords): Iterable<string> {
    // The outcome of every unit can depend on machines, on unit files and on stored failures.
    const mayAffectAll = isAll || machines.size > 0 || files.size > 0 || changed.changes.size > 0;
    if (mayAffectAll) return [...this.#pending.keys()];
    const { units, assignments, states } = changed;
    const names = new Set([...units, ...assignments.keys(), ...states.keys()]);
    return [...names].filter((name) => this.#pending.has(name));
  }

  #lines(snapshot: ClusterSnapshot, affected: Iterable<string>): WaitProgressLine[] {
    const { request } = this.#options;
    const lines: WaitProgressLine[] = [];
    const changes = new RollingFailureDetector(snapshot, (name) => this.#subject(name, snapshot));
    for (const unit of new Set([...affected, ...this.#inTurn, ...this.#watched])) {
      const subject = this.#subject(unit, snapshot);
      const own = waitOutcome(subject, request);
      const outcome =
        request.rolling === true
          ? changes.followed(unit, own, this.#count(unit) === 1)
          : changes.applied(unit, own);
      this.#watched.delete(unit);
      this.#inTurn.delete(unit);
      this.#unplaced.delete(unit);
      if (outcome.type === 'pending') {
        if (outcome.isUnplaced === true) this.#unplaced.add(unit);
        if (outcome.isInTurn === true) this.#inTurn.add(unit);
        if (outcome !== own) this.#watched.add(unit);
        this.#pending.set(unit, outcome.why);
        continue;
      }
      this.#pending.delete(unit);
      this.#count(unit, -1);
      if (outcome.type === 'failed') {
        this.#failed += 1;
        const { machine } = outcome;
        const run = request.rolling === true && machine ? changes.failedRun(unit, machine) : null;
        lines.push({ unit, ...outcome, ...(run === null ? {} : { invocationId: run }) });
      } else {
        this.#done += 1;
        const machines = outcome.machines.map((id) => {
          return { id, address: snapshot.machines.get(id)?.address ?? null };
        });
        const { hasEnded, note } = outcome;
        lines.push({ type: 'done', unit, machines, hasEnded, note });
      }
    }
    return lines;
  }

  #subject(name: string, snapshot: ClusterSnapshot): AwaitedUnit {
    const unit = snapshot.units.get(name) ?? null;
    const facts = unitFactsIn(snapshot, name, unit?.hash ?? '');
    const { rolling } = this.#options.request;
    const isHalted =
      unit?.rolling !== undefined && storedFailureOfUnitFile(snapshot, unit) !== null;
    return {
      keepsFile:
        rolling !== true && (unit?.rolling?.isFileOnly === true || (rolling === false && isHalted)),
      hasCheck: (hash) => unitFactsIn(snapshot, name, hash).requirements.check !== null,
      unit,
      assignments: snapshot.assignments.get(name) ?? none,
      states: snapshot.states.get(name) ?? none,
      isGlobal: facts.isGlobal,
      hasMatchingMachine: !facts.isGlobal || canGlobalUnitRun(facts.requirements, snapshot),
      machines: snapshot.machines,
    };
  }
}
