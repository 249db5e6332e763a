import type { UnitAddressesWrite, PlacementChange } from '@muster/core/interfaces/leadership';
import { maxParallelMoves } from '@muster/core/model/move';
import type { Revision } from '@muster/core/model/unit';
import { isRestorePending } from '@muster/core/recovery/restore';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import { BundleReplicaController } from '../files/bundle-replica-controller.ts';
import { RouteHostController } from '../routes/route-host-controller.ts';
import { TimerController } from '../timers/timer-controller.ts';
import { earliestDeadline } from '../placement/up-timer.ts';
import { WakeTimer } from './wake-timer.ts';
import { forgottenMachines, nextBrakeRecord, obsoleteLossRecords } from '../liveness/brake.ts';
import { ApiProber } from './api-prober.ts';
import { ErrorCounter } from './error-counter.ts';
import { GarbageCollector } from './garbage-collection.ts';
import { absenceMarginMs, FailureDetector } from '../liveness/failure-detector.ts';
import type { LivenessReport } from '../liveness/failure-detector.ts';
import type { Plan, PlanOptions } from '../placement/plan.ts';
import type { Model } from '../model/model.ts';
import type { UnitSpecCache } from '../model/read-unit-spec.ts';
import { ReadYourWrites, rereadCluster, waitForRevision } from './read-your-writes.ts';
import { PlanSelfCheck } from '../planner/self-check.ts';
import { LaunchPacer, maxChangesFor } from './launch-pacer.ts';
import type { PlanProblemLog } from './plan-problem-log.ts';
import { Planner } from '../planner/planner.ts';
import { PackageController } from './package-controller.ts';
import { RebootCoordinator } from './reboot-coordinator.ts';
import { RestoreController } from './restore-controller.ts';
import type { TermContext } from './scheduler-options.ts';
import { RolloutController } from './rollout-controller.ts';
import { guardStops, isGuardOutdated } from './stop-guards.ts';
import { SurgeController } from './surge-controller.ts';
import { orderChangesForCommit } from './write-order.ts';
import { countMaintenanceAndMoves } from './plan-counts.ts';
import { logPlacementChanges } from './log-changes.ts';
import { planNextMoves } from '../moves/mover.ts';
import { Rebalancer } from '../moves/rebalancer.ts';
import {
  endCredentialTrials,
  guardByRollingUpdates,
  writeAddresses,
  writeBrakeAndLosses,
  writeMoves,
  writeRebalanceRecord,
  writeRollingUpdates,
} from './write-records.ts';

const resyncMs = 30_000;
/** An idle leader saves up this much of its pauses, so that the few passes of a deploy need none. */
const savedRestMs = 1_000;
const minRestMs = 5;
const maxRestMs = 200;
/** Writing this few changes costs so little CPU time that no pause has to follow. */
const fewChanges = 2;
/** The most machines that are checked to explain why a unit cannot be placed. */
const maxReasons = 10;

/** The state that the scheduler keeps from one term to the next. */
interface SchedulerState {
  readonly specCache: UnitSpecCache;
  readonly report: PlanProblemLog;
  readonly compactMs: () => number | null;
}

/**
 * One term of a leader. It holds all state that another leader's writes would make stale. In each
 * pass, `Planner` decides from one snapshot and `Leadership` writes. A second pass over the same
 * snapshot writes nothing, and without a snapshot there is no plan.
 */
export class LeaderTerm {
  readonly #context: TermContext;
  readonly #shared: SchedulerState;
  readonly #loop: ReconcileLoop;
  readonly #wakeTimer: WakeTimer;
  readonly #planner: Planner;
  readonly #readYourWrites: ReadYourWrites;
  readonly #selfCheck: PlanSelfCheck;
  readonly #failureDetector: FailureDetector;
  readonly #rollouts: RolloutController;
  readonly #reboots: RebootCoordinator;
  readonly #packages: PackageController;
  readonly #errors: ErrorCounter;
  readonly #restores: RestoreController;
  readonly #routes: RouteHostController;
  readonly #timers: TimerController;
  readonly #surges: SurgeController;
  readonly #bundleReplicas: BundleReplicaController;
  readonly #rebalancer = new Rebalancer();
  readonly #launches: LaunchPacer;
  /** The state that the previous plan hands on to the next one. */
  #previous: Pick<PlanOptions, 'relocations' | 'observedConditions' | 'arrivals'> = {};
  #termStart: PlanOptions['termStart'];
  /** For each unit, the number of consecutive passes in which etcd has refused its change. */
  #conflicts: ReadonlyMap<string, number> = new Map();
  /** The time that this pass spent waiting for etcd, which does not lengthen the pause after it. */
  #waitedMs = 0;
  #lastError = '';

  constructor(context: TermContext, shared: SchedulerState) {
    const { view, clock, observer, signal } = context;
    this.#context = context;
    this.#shared = shared;
    const changed = () => this.#failureDetector.noteChanges(view.changed());
    this.#planner = new Planner({ snapshot: () => view.snapshot(), changed }, shared.specCache);
    this.#readYourWrites = new ReadYourWrites(view, clock);
    this.#selfCheck = new PlanSelfCheck(context);
    this.#failureDetector = new FailureDetector(context);
    this.#rollouts = new RolloutController(context);
    this.#reboots = new RebootCoordinator(context);
    this.#errors = new ErrorCounter(context, () => this.#loop.kick());
    this.#packages = new PackageController(context, this.#errors);
    this.#restores = new RestoreController(context);
    this.#routes = new RouteHostController(context);
    this.#timers = new TimerController(context);
    this.#surges = new SurgeController(context);
    this.#bundleReplicas = new BundleReplicaController(context);
    this.#launches = new LaunchPacer(context);
    this.#wakeTimer = new WakeTimer(clock, () => this.#loop.kick(), signal);
    this.#loop = new ReconcileLoop({
      clock,
      pass: () => this.#pass(),
      resyncMs,
      restMs: (passMs) => Math.max(minRestMs, Math.min(maxRestMs, 4 * (passMs - this.#waitedMs))),
      savedRestMs,
      maxBackoffMs: 2_000,
      onFailure: (err, failures) => this.#logFailure(err, failures),
      ...(observer === undefined ? {} : { onPass: observer.passed }),
    });
  }

  /** Runs all background duties of a leader until the term ends. */
  async run(): Promise<void> {
    const { view, leadership, signal, whileLeading } = this.#context;
    const { compactMs } = this.#shared;
    const unsubscribe = view.onChange(() => this.#loop.kick());
    await Promise.all([
      whileLeading?.({ view, leadership }, signal) ?? Promise.resolve(),
      this.#loop.run(signal),
      new ApiProber(this.#context).run(),
      new GarbageCollector({ ...this.#context, compactMs }).run(signal),
    ]);
    unsubscribe();
  }

  /** Warns only once about a repeated error, because a full etcd stays full for a long time. */
  #logFailure(err: unknown, failures: number): void {
    const level = failures === 1 || String(err) !== this.#lastError ? 'warn' : 'debug';
    this.#lastError = String(err);
    this.#context.log[level]({ err, failures }, 'placing units failed, will try again');
  }

  async #pass(): Promise<void> {
    const context = this.#context;
    const { view, clock, signal } = context;
    const read = (): Model => this.#planner.read();
    this.#waitedMs = 0;
    await this.#readYourWrites.catchUp(signal);
    await this.#launches.gather();
    if (signal.aborted) return;
    if (isRestorePending(view.snapshot().restore))
      return this.#wakeTimer.set(await this.#restores.hold(read()));
    await endCredentialTrials(context, read);
    const packagesAt = await this.#packages.advance(read);
    const rolloutsAt = await this.#rollouts.advance();
    const decided = await this.#failureDetector.check(read, (report) => this.#decide(report));
    const { plan, addresses, releases, brake, moves, revisions } = decided;
    const wakeAt = earliestDeadline([plan.wakeAt, rolloutsAt, packagesAt, releases.wakeAt]);
    this.#wakeTimer.set(wakeAt);
    this.#shared.report.log(plan);
    if (signal.aborted) return;

    // Bundle replicas come first, because ending a loss removes the record that says why one is
    // replaced.
    await this.#bundleReplicas.write(decided.bundleReplicas);
    await writeBrakeAndLosses(context, brake, decided.endedLosses, revisions.brake);
    await this.#timers.write(decided.timers);
    // The plan depends on the records of rolling updates and moves, so it is dropped without them.
    if (!(await writeRollingUpdates(context, plan)) || plan.findsFailure) return this.#loop.kick();
    await this.#restores.write(releases);
    if (decided.surges.writes.length > 0) await this.#surges.write(decided.surges.writes);
    if (!(await writeRebalanceRecord(context, decided.rebalance, revisions.rebalance)))
      return this.#loop.kick();
    const movesAt = clock.monotonic();
    if (!(await writeMoves(context, moves, revisions.moves))) return this.#loop.kick();
    // After writing a long record, pause in full, so that its next write carries many changes.
    if ((moves.moves?.length ?? 0) < maxParallelMoves)
      this.#waitedMs += clock.monotonic() - movesAt;
    if (signal.aborted) return;
    // A path is removed before its last address, or proxies would answer it with 503 in between.
    await this.#routes.write(decided.routes);
    if (plan.changes.length > 0) return this.#commitPlacements(plan, addresses, revisions.snapshot);

    await writeAddresses(context, addresses);
    // Reboots are decided only from a snapshot that has all other decisions, including the brake's.
    if (brake !== null || moves.moves !== null) return;
    if (addresses.length + plan.changeWrites.length > 0) return;
    const rebootsAt = await this.#reboots.step(read, plan.disrupted);
    this.#wakeTimer.set(earliestDeadline([wakeAt, rebootsAt]));
  }

  async #commitPlacements(
    plan: Plan,
    addresses: readonly UnitAddressesWrite[],
    revision: Revision,
  ): Promise<void> {
    const { view, clock, log, observer, signal } = this.#context;
    const writtenAt = clock.monotonic();
    this.#readYourWrites.begin();
    const ordered = this.#timers.stamped(orderChangesForCommit(plan.changes));
    const changes = guardByRollingUpdates(view.snapshot(), ordered);
    const results = await this.#launches.commit(changes);
    observer?.committed(results);
    const committed = changes.filter((_, i) => results[i] === 'committed');
    this.#readYourWrites.end(committed);
    logPlacementChanges(log, committed);
    const refused = changes.filter((_, i) => results[i] === 'conflict');
    if (committed.length < changes.length) this.#loop.kick();
    await writeAddresses(this.#context, addresses);
    await this.#readYourWrites.catchUp(signal);
    if (plan.changes.length + addresses.length <= fewChanges)
      this.#waitedMs += clock.monotonic() - writtenAt;
    await this.#catchUpAfterConflicts(refused, revision);
  }

  /** If etcd has refused changes, the view was stale. It has to catch up before the next plan. */
  async #catchUpAfterConflicts(refused: PlacementChange[], revision: Revision): Promise<void> {
    const before = this.#conflicts;
    const snapshot = this.#context.view.snapshot();
    const unexplained = refused.filter(({ guard }) => !isGuardOutdated(snapshot, guard));
    this.#conflicts = new Map(unexplained.map(({ unit }) => [unit, (before.get(unit) ?? 0) + 1]));
    const inARow = this.#conflicts.values().reduce((a, b) => Math.max(a, b), 0);
    if (inARow === 1) await waitForRevision(this.#context, revision + 1);
    if (inARow > 1) await rereadCluster(this.#context);
    if (inARow > 2) {
      const units = [...this.#conflicts.keys()].join(', ');
      throw new Error(`etcd refuses the changes of ${units}, although the cluster was read again`);
    }
  }

  #decide(report: LivenessReport) {
    const { clock } = this.#context;
    const { model, now, absentSince, brake } = report;
    const { snapshot } = model;
    const plan = this.#plan(report);
    const rebalance = this.#rebalancer.step(model, plan, { now, at: clock.now() });
    const moves = planNextMoves(model, plan, clock.now());
    const bundleReplicas = this.#bundleReplicas.decide(snapshot);
    const addresses = this.#planner.addresses.plan(model, plan, absentSince);
    const routes = this.#routes.decide(snapshot, this.#planner.addresses.routed, addresses);
    const timers = this.#timers.decide(snapshot, this.#planner.openTimers);
    const surges = this.#surges.decide(model, this.#planner.surges, absentSince);
    const timed = [plan, report, rebalance, bundleReplicas, routes, timers, surges];
    const deadlines = timed.map((each) => each.wakeAt);
    this.#launches.planned(report, plan);
    return {
      plan: {
        ...plan,
        changes: guardStops(model, plan.changes),
        wakeAt: earliestDeadline(deadlines),
      },
      addresses,
      bundleReplicas,
      routes,
      timers,
      surges,
      releases: this.#restores.decide(model, plan),
      brake: brake && nextBrakeRecord(snapshot, brake.decision, brake.input),
      endedLosses: obsoleteLossRecords(model),
      rebalance: rebalance.step,
      moves,
      // The writes compare these revisions.
      revisions: {
        snapshot: snapshot.revision,
        brake: snapshot.brake?.modRevision ?? 0,
        rebalance: snapshot.rebalance?.modRevision ?? 0,
        moves: snapshot.moves?.modRevision ?? 0,
      },
    };
  }

  #plan(report: LivenessReport): Plan {
    const { model, now, absentSince, brake } = report;
    const { snapshot } = model;
    const options: PlanOptions = {
      now,
      absentSince,
      certainAfterMs: this.#context.machineTtlMs + absenceMarginMs,
      termStart: (this.#termStart ??= { revision: snapshot.revision, at: now }),
      forgotten: forgottenMachines(model),
      ...this.#previous,
      errorCounts: this.#errors.follow(model),
      maxReasons,
      maxChanges: maxChangesFor(report),
    };
    const plan = this.#selfCheck.checked(this.#planner, model, options);
    const { relocations, observedConditions, arrivals } = plan;
    this.#previous = { relocations, observedConditions, arrivals };
    this.#context.observer?.planned({
      units: snapshot.units.size,
      machines: snapshot.machines.size,
      unplaced: plan.unplaced.length,
      absent: model.absent.size,
      isBraked: brake !== null && brake.decision !== 'off',
      ...countMaintenanceAndMoves(snapshot),
      snapshot,
    });
    return plan;
  }
}
