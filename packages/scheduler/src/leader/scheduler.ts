import { linkSignals, maxMoves, ReconcileLoop } from '@muster/core';
import type {
  ClusterView,
  Leadership,
  PlacementChange,
  Revision,
  AddressChange,
} from '@muster/core';
import { isHeld } from '@muster/core/recovery';
import { KeeperUpdates } from '../files/keeper-updates.ts';
import type { KeeperStep } from '../files/keeper-updates.ts';
import { HostUpdates } from '../routes/host-updates.ts';
import type { HostStep } from '../routes/host-updates.ts';
import { TimerUpdates } from '../timers/timer-updates.ts';
import type { TimerStep } from '../timers/timer-updates.ts';
import { earliest, WakeTimer } from './wake-timer.ts';
import { brakeRecord, endedLosses, forgottenMachines } from '../liveness/brake.ts';
import { GarbageCollector } from './garbage-collection.ts';
import { absenceMarginMs, FailureDetector } from '../liveness/failure-detector.ts';
import type { LivenessReport } from '../liveness/failure-detector.ts';
import type { PlanOptions } from '../placement/plan.ts';
import type { UnitSpecCache } from '../model/model.ts';
import { ReadYourWrites } from './read-your-writes.ts';
import type { Plan } from '../placement/plan.ts';
import { SelfCheck } from '../planner/self-check.ts';
import { Pace } from './pace.ts';
import { PlanReport } from './plan-report.ts';
import { Planner } from '../planner/planner.ts';
import { Reboots } from './reboots.ts';
import { Restores } from './restores.ts';
import type { ReleasePlan } from '../restores/plan-releases.ts';
import type { SchedulerOptions } from './scheduler-options.ts';
import { Rollouts } from './rollouts.ts';
import { whileChangesStand, writeChanges } from './write-changes.ts';
import { writeMoves } from './write-moves.ts';
import { writeOrder } from './write-order.ts';
import { writeRebalanceRecord } from './write-rebalance.ts';
import { countMoves } from './plan-counts.ts';
import { logChanges } from './log-changes.ts';
import { nextMoves } from '../moves/mover.ts';
import type { MoverStep } from '../moves/mover.ts';
import { Rebalancer } from '../moves/rebalancer.ts';
import type { RebalanceStep } from '../moves/rebalancer.ts';
import { catchUpMs } from './until-seen.ts';
import { writeAddresses } from './write-addresses.ts';
import { writeLosses } from './write-losses.ts';
import type { LossesStep } from './write-losses.ts';
import { endTrials } from './end-trials.ts';

const resyncMs = 30_000;
const savedRestMs = 100;
/** Writing so few changes costs no CPU time that a pause would have to make up for. */
const fewChanges = 2;
const againMs = 500;
/** How many machines at most are checked to explain why a unit cannot be placed. */
const maxReasons = 10;
/**
 * The last leader may have lost its lease during one long plan, so a new one catches up in parts.
 * Its later plans are whole, because agents need fewer passes for those.
 */
const maxFirstChanges = 1_000;
interface PassParts {
  readonly view: ClusterView;
  readonly planner: Planner;
  readonly readYourWrites: ReadYourWrites;
  readonly selfCheck: SelfCheck;
  readonly failureDetector: FailureDetector;
  readonly rebalancer: Rebalancer;
  readonly rollouts: Rollouts;
  readonly reboots: Reboots;
  readonly restores: Restores;
  readonly keepers: KeeperUpdates;
  readonly routes: HostUpdates;
  readonly timers: TimerUpdates;
  readonly leadership: Leadership;
  readonly signal: AbortSignal;
  readonly planAgain: () => void;
  readonly wakeTimer: WakeTimer;
}

/** What one pass has decided. */
interface Decided extends LossesStep {
  readonly plan: Plan;
  readonly addresses: readonly AddressChange[];
  readonly keepers: KeeperStep;
  readonly routes: HostStep;
  readonly timers: TimerStep;
  readonly releases: ReleasePlan;
  /** The revision of the snapshot from which it was decided. */
  readonly revision: Revision;
  readonly rebalance: RebalanceStep;
  readonly rebalanceRevision: Revision;
  readonly moves: MoverStep & { readonly movesRevision: Revision };
}

/**
 * Campaigns for the leadership, and runs a `Term` whenever this daemon wins it. Every write is
 * fenced, so a scheduler that has lost the leadership without knowing it writes nothing.
 */
export class Scheduler {
  readonly #options: SchedulerOptions;
  readonly #specCache: UnitSpecCache = new Map();
  readonly #report: PlanReport;
  /** These three come from the previous plan of this leader: see `PlanOptions`. */
  #relocations: Plan['relocations'] = new Map();
  #observedConditions: Plan['observedConditions'] = new Map();
  #arrivals: Plan['arrivals'] = new Map();
  /** unit → in how many passes in a row etcd has refused its change. */
  #refusals: ReadonlyMap<string, number> = new Map();
  #maxChanges = maxFirstChanges;
  #compactMs: number | null;
  #pace = new Pace();

  constructor(options: SchedulerOptions) {
    this.#options = options;
    this.#report = new PlanReport(options.log);
    this.#compactMs = options.compactMs;
  }

  /** Changes `SchedulerOptions.compactMs` at run time. */
  setCompaction(ms: number | null): void {
    this.#compactMs = ms;
  }

  /** Campaigns, leads, and campaigns again; resolves after the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { campaign, log, observer } = this.#options;
    while (!signal.aborted) {
      const leadership = await campaign.lead(signal);
      if (leadership === null) return;
      log.info({ fence: leadership.fence }, 'leading: placing units');
      observer?.leads(true);
      const ending = linkSignals([signal, leadership.signal]);
      await this.#lead(leadership, ending.signal);
      ending.unlink();
      observer?.leads(false);
      log.info({ fence: leadership.fence }, 'no longer leading');
    }
  }

  async #lead(leadership: Leadership, signal: AbortSignal): Promise<void> {
    const { clock, log, openView, observer } = this.#options;
    const view = await this.#open(openView, signal);
    const isCurrent = view !== null && (await this.#catchUp(view, leadership.fence, signal));
    // Since this daemon led the last time, another leader may have placed these units.
    this.#relocations = new Map();
    this.#observedConditions = new Map();
    this.#arrivals = new Map();
    this.#refusals = new Map();
    this.#maxChanges = maxFirstChanges;
    this.#pace = new Pace();
    if (isCurrent) {
      const parts = {
        view,
        leadership,
        planner: new Planner(view, this.#specCache),
        readYourWrites: new ReadYourWrites(view, clock),
        selfCheck: new SelfCheck(this.#options),
        failureDetector: new FailureDetector(this.#options),
        rebalancer: new Rebalancer(),
        rollouts: new Rollouts({ view, leadership, clock, log }),
        reboots: new Reboots({ ...this.#options, view, leadership }),
        restores: new Restores({ view, leadership, clock, log }),
        routes: new HostUpdates({ leadership, clock, log }),
        timers: new TimerUpdates({ leadership, clock, log }),
        keepers: new KeeperUpdates({ ...this.#options, leadership }),
      };
      let failedBecause = '';
      const loop = new ReconcileLoop({
        clock,
        pass: (s) => this.#pass({ ...parts, signal: s, planAgain: () => loop.kick(), wakeTimer }),
        resyncMs,
        restMs: (passMs) => this.#pace.restMs(passMs),
        savedRestMs,
        maxBackoffMs: 2_000,
        onFailure: (err, failures) => {
          // An etcd that is full stays full for long. The same error is not logged as a warning
          // every two seconds.
          const why = String(err);
          const isNew = failures === 1 || why !== failedBecause;
          failedBecause = why;
          log[isNew ? 'warn' : 'debug']({ err, failures }, 'placing units failed, will try again');
        },
        ...(observer === undefined ? {} : { onPass: observer.passed }),
      });
      const wakeTimer = new WakeTimer(clock, () => loop.kick(), signal);
      const unsubscribe = view.onChange(() => loop.kick());
      const compactMs = (): number | null => this.#compactMs;
      const garbageCollector = new GarbageCollector({ view, leadership, clock, log, compactMs });
      const other = this.#options.whileLeading?.({ view, leadership }, signal);
      await Promise.all([loop.run(signal), garbageCollector.run(signal), other]);
      unsubscribe();
    }
    await view?.close();
    if (!leadership.signal.aborted) {
      await leadership
        .resign()
        .catch((err: unknown) => log.warn({ err }, 'could not resign; the lease ends by itself'));
    }
  }

  /** Opens a view, retrying until that works. Returns null if the signal aborts first. */
  async #open(
    openView: () => Promise<ClusterView>,
    signal: AbortSignal,
  ): Promise<ClusterView | null> {
    const { clock, log } = this.#options;
    while (!signal.aborted) {
      try {
        return await openView();
      } catch (err) {
        log.warn({ err }, 'cannot read the cluster, will try again');
        await clock.sleep(againMs, signal);
      }
    }
    return null;
  }

  /**
   * Waits until the view contains all that earlier leaders wrote, or returns false on an abort.
   * With a stale view, this leader could allocate the same memory again, and etcd would not notice.
   */
  async #catchUp(view: ClusterView, fence: Revision, signal: AbortSignal): Promise<boolean> {
    const { clock, log } = this.#options;
    let isLogged = false;
    while (!signal.aborted) {
      try {
        await view.atLeast(fence, catchUpMs);
        return !signal.aborted;
      } catch (err) {
        const message =
          'the view of the cluster is older than this leadership: no unit is placed until it has caught up';
        if (!isLogged) log.warn({ err, fence }, message);
        isLogged = true;
        await clock.sleep(againMs, signal);
      }
    }
    return false;
  }

  async #pass({
    view,
    planner,
    readYourWrites,
    selfCheck,
    failureDetector,
    rebalancer,
    rollouts,
    reboots,
    restores,
    keepers,
    routes,
    timers,
    leadership,
    signal,
    planAgain,
    wakeTimer,
  }: PassParts): Promise<void> {
    const { observer, clock } = this.#options;
    this.#pace.begin();
    await readYourWrites.catchUp(signal);
    if (signal.aborted) return;
    if (isHeld(view.snapshot().restore)) return wakeTimer.set(await restores.hold(planner.read()));
    await endTrials(this.#options, { view, planner, leadership });
    const rolloutsAt = await rollouts.advance(signal);
    const { plan, revision, addresses, ...rest } = await failureDetector.check(
      () => planner.read(),
      (report) =>
        this.#decide(report, { planner, selfCheck, rebalancer, keepers, routes, timers, restores }),
    );
    wakeTimer.set(earliest([plan.wakeAt, rolloutsAt, rest.releases.wakeAt]));
    this.#report.log(plan);
    if (signal.aborted) return;
    // The end of a loss removes the record that says why a keeper is replaced, so it comes second.
    await keepers.write(rest.keepers);
    await writeLosses(this.#options, leadership, rest);
    await timers.write(rest.timers);
    // The plan depends on the records of rolling changes and moves. If they cannot be written, its
    // changes are not written either.
    const access = { view, leadership, signal };
    if (!(await writeChanges(this.#options, access, plan)) || plan.findsFailure) return planAgain();
    await restores.write(rest.releases);
    if (!(await writeRebalanceRecord(this.#options, access, rest))) return planAgain();
    const movesAt = clock.monotonic();
    if (!(await writeMoves(this.#options, access, rest.moves))) return planAgain();
    // The pause after a long record lets its next write carry many changes.
    if ((rest.moves.moves?.length ?? 0) < maxMoves) this.#pace.waited(clock.monotonic() - movesAt);
    if (signal.aborted) return;
    // A path goes before its last address does, or proxies would answer it with 503 in between.
    await routes.write(rest.routes);
    if (plan.changes.length === 0) {
      await writeAddresses(access, addresses);
      // Reboots are decided only from a snapshot that has all other decisions, also the brake's.
      if (rest.record !== null || rest.moves.moves !== null) return;
      if (addresses.length + plan.changeWrites.length > 0) return;
      const rebootsAt = await reboots.step(() => planner.read(), signal);
      return wakeTimer.set(earliest([plan.wakeAt, rolloutsAt, rest.releases.wakeAt, rebootsAt]));
    }
    const writtenAt = clock.monotonic();
    readYourWrites.begin();
    const changes = whileChangesStand(view.snapshot(), timers.stamped(writeOrder(plan.changes)));
    const results = await leadership.commit(changes);
    observer?.committed(results);
    const committed = changes.filter((_, i) => results[i] === 'committed');
    readYourWrites.end(committed);
    logChanges(this.#options.log, committed);
    const refused = changes.filter((_, i) => results[i] === 'conflict');
    if (refused.length > 0) planAgain();
    await writeAddresses(access, addresses);
    await readYourWrites.catchUp(signal);
    if (plan.changes.length + addresses.length <= fewChanges)
      this.#pace.waited(clock.monotonic() - writtenAt);
    await this.#catchUpAfterConflicts(view, refused, revision);
  }

  /** If etcd has refused changes, the view was too old. It has to catch up before the next plan. */
  async #catchUpAfterConflicts(
    view: ClusterView,
    refused: readonly PlacementChange[],
    revision: Revision,
  ): Promise<void> {
    const before = this.#refusals;
    this.#refusals = new Map(refused.map(({ unit }) => [unit, (before.get(unit) ?? 0) + 1]));
    const inARow = [...this.#refusals.values()].reduce((a, b) => Math.max(a, b), 0);
    if (inARow === 1) await view.atLeast(revision + 1, catchUpMs);
    if (inARow > 1) await view.refresh(catchUpMs);
    if (inARow > 2) {
      const units = [...this.#refusals.keys()].join(', ');
      throw new Error(`etcd refuses the changes of ${units}, although the cluster was read again`);
    }
  }

  #decide(
    report: LivenessReport,
    parts: Pick<
      PassParts,
      'planner' | 'selfCheck' | 'rebalancer' | 'keepers' | 'routes' | 'timers' | 'restores'
    >,
  ): Decided {
    const { planner, selfCheck, rebalancer } = parts;
    const { model, now, absentSince, brake, wakeAt } = report;
    const { snapshot } = model;
    const forgotten = forgottenMachines(model);
    const options: PlanOptions = {
      now,
      absentSince,
      certainAfterMs: this.#options.machineTtlMs + absenceMarginMs,
      forgotten,
      relocations: this.#relocations,
      observedConditions: this.#observedConditions,
      arrivals: this.#arrivals,
      maxReasons,
      maxChanges: this.#maxChanges,
    };
    const plan = selfCheck.checked(planner, { model, options });
    if (plan.changes.length < maxFirstChanges) this.#maxChanges = Infinity;
    this.#pace.planned({ units: snapshot.units.size, machines: snapshot.machines.size });
    this.#relocations = plan.relocations;
    this.#observedConditions = plan.observedConditions;
    this.#arrivals = plan.arrivals;
    this.#options.observer?.planned({
      units: snapshot.units.size,
      machines: snapshot.machines.size,
      unplaced: plan.unplaced.length,
      absent: model.absent.size,
      isBraked: brake !== null && brake.decision !== 'off',
      ...countMoves(snapshot),
      snapshot,
    });
    const rebalance = rebalancer.step(model, plan, { now, at: this.#options.clock.now() });
    const moves = nextMoves(model, plan, this.#options.clock.now());
    const keepers = parts.keepers.decide(snapshot);
    const addresses = planner.addresses.plan(model, plan, absentSince);
    const routes = parts.routes.decide(snapshot, planner.addresses.routed, addresses);
    const timers = parts.timers.decide(snapshot, planner.openTimers);
    const times = [plan.wakeAt, wakeAt, rebalance.wakeAt, keepers.wakeAt, routes.wakeAt];
    return {
      plan: { ...plan, wakeAt: earliest([...times, timers.wakeAt]) },
      timers,
      keepers,
      releases: parts.restores.decide(model, plan),
      revision: snapshot.revision,
      addresses,
      routes,
      record: brake === null ? null : brakeRecord(snapshot, brake.decision, brake.input),
      recordRevision: snapshot.brake?.modRevision ?? 0,
      endedLosses: endedLosses(model),
      rebalance: rebalance.step,
      rebalanceRevision: snapshot.rebalance?.modRevision ?? 0,
      moves: { ...moves, movesRevision: snapshot.moves?.modRevision ?? 0 },
    };
  }
}
