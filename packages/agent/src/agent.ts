import type { AgentRegistry, AgentSnapshot } from '@muster/core/interfaces/agent-registry';
import type { CheckpointStore } from '@muster/core/interfaces/local-state';
import type { Prober } from '@muster/core/interfaces/prober';
import type { JobEnd, LoadedUnit, Systemd } from '@muster/core/interfaces/systemd';
import { hasLease } from '@muster/core/model/lease-term';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import { isServing } from '@muster/core/status/condition';
import { Applier } from './act/applier.ts';
import type { UnitFirewall } from './act/applier.ts';
import { AutoPortAllocator } from './act/auto-ports.ts';
import type { AutoPortOptions } from './act/auto-ports.ts';
import { CheckpointCache } from './act/checkpoints.ts';
import { ClientDrainController } from './act/drain-controller.ts';
import type { ClientDrainOptions } from './act/drain-controller.ts';
import { FileChangeAdapter } from './act/file-changes.ts';
import { UnitFileComparer } from './act/file-comparison.ts';
import { JobTracker } from './act/job-tracker.ts';
import { timerSettingsOf } from './act/missed-runs.ts';
import { NewUnitFastPath } from './act/new-unit-fast-path.ts';
import type { AgentObserver } from './act/observer.ts';
import {
  indexUnitsByName,
  isSamePassInputs,
  refreshUnitsBeforeStart,
  UnitFilePrefetcher,
  UnitInputCollector,
} from './act/pass-inputs.ts';
import type { PassInputs } from './act/pass-inputs.ts';
import { TaskPlanner } from './act/task-planner.ts';
import { DependentTracker } from './checks/dependent-tracker.ts';
import { UnitHealthMonitor } from './checks/unit-health.ts';
import type { UpHistoryOptions } from './checks/up-history.ts';
import { AgentRestartPolicy } from './decide/healing.ts';
import { isStartRequested, isRunningOrChanging } from './decide/predicates.ts';
import { planUnitTask } from './decide/plan.ts';
import type { MachineFacts, UnitFileReader, UnitInput, UnitTask } from './decide/unit-task.ts';
import type { KeptUnitFileCollector } from './outages/kept-files.ts';
import { planOfflineUnitStart } from './outages/offline-start.ts';
import type { AssignmentReader, OfflineStart } from './outages/offline-start.ts';
import { clearFencedMarks, SelfFencing } from './outages/self-fencing.ts';
import { bundleAwareProber } from './prepare/placed-unit.ts';
import { PrerequisiteFetcher } from './prepare/preparations.ts';
import type { Provider } from './prepare/provider.ts';
import { createProviders } from './prepare/providers.ts';
import type { ProviderOptions } from './prepare/providers.ts';
import { UnitStateTracker } from './report/observed-states.ts';
import type { BackupTimerOptions } from './report/timer-states.ts';
import type { EventsSinceLastPass } from './report/observed-states.ts';
import { UnitStatePublisher } from './report/publisher.ts';

/** How many units one pass changes. The states are published before the next pass changes more. */
const tasksPerPass = 100;

const filesEveryMs = 30_000;

const maxRestMs = 50;

export interface AgentOptions
  extends
    AutoPortOptions,
    ProviderOptions,
    ClientDrainOptions,
    UpHistoryOptions,
    BackupTimerOptions {
  readonly registry: AgentRegistry;
  readonly systemd: Systemd;
  readonly prober: Prober;
  readonly checkpoints: CheckpointStore;
  readonly bootId: string;
  readonly pollMs: number;
  /** Starts units if etcd is unreachable at boot. Without it, the units wait for etcd. */
  readonly offlineStart?: OfflineStart;
  /** Saves the files of units that are kept after a restore. Units are also kept without it. */
  readonly keptFiles?: KeptUnitFileCollector;
  readonly observer?: AgentObserver;
  readonly firewall?: UnitFirewall | undefined;
}

/** Where a pass gets its assignments: from etcd, or from the cache in an offline start. */
interface AssignmentSource {
  readonly reader: AssignmentReader;
  readonly plan: typeof planUnitTask;
  /** Returns whether the assignments are still valid. */
  readonly isLeaseValid: () => boolean;
}

/** The data that a pass reads before it lists the units. */
interface Pass {
  readonly source: AssignmentSource;
  readonly signal: AbortSignal;
  readonly snapshot: AgentSnapshot;
  readonly checkpoints: CheckpointCache;
  readonly endedBefore: readonly JobEnd[];
  readonly texts: UnitFileReader;
}

interface Observation extends Pick<EventsSinceLastPass, 'isBusy' | 'texts'> {
  readonly passInputs: PassInputs;
  readonly loaded: ReadonlyMap<string, LoadedUnit>;
  readonly ended: readonly JobEnd[];
  readonly inputs: readonly UnitInput[];
}

/** The tasks of a pass, and the data they were planned from, which may postdate the observation. */
interface Plan {
  readonly snapshot: AgentSnapshot;
  readonly inputs: readonly UnitInput[];
  readonly facts: MachineFacts;
  readonly tasks: readonly UnitTask[];
}

/**
 * Makes this machine's systemd run the units that are assigned to the machine, and publishes their
 * states.
 *
 * Each pass compares a snapshot of the assignments with a list of systemd's units. `planUnitTask`
 * decides the next step of each unit, and `Applier` carries it out. If a read fails, the pass does
 * nothing. If musterd dies in between, the next one continues from the checkpoints in /run/muster.
 * `NewUnitFastPath` lets a few new units go ahead of that comparison.
 */
export class Agent {
  /** Drains clients from a unit before it stops, and from all units before a shutdown. */
  readonly leaving: ClientDrainController;
  readonly #options: AgentOptions;
  readonly #loop: ReconcileLoop;
  readonly #applier: Applier;
  readonly #providers: readonly Provider[];
  readonly #preparations: PrerequisiteFetcher;
  readonly #ports: AutoPortAllocator;
  readonly #states: UnitStateTracker;
  readonly #publisher: UnitStatePublisher;
  readonly #health: UnitHealthMonitor;
  readonly #fence: SelfFencing;
  /** Null until the checkpoints have been loaded. */
  #checkpoints: CheckpointCache | null = null;
  #files: Map<string, string> = new Map();
  #filesReadAt = -Infinity;
  readonly #healing: AgentRestartPolicy;
  readonly #dependents: DependentTracker;
  readonly #comparison: UnitFileComparer;
  readonly #planner: TaskPlanner;
  readonly #fileChanges: FileChangeAdapter;
  readonly #inputs = new UnitInputCollector((hash) => this.#options.keptFiles?.excerptOf(hash));
  readonly #readAhead = new UnitFilePrefetcher();
  readonly #firstStarts: NewUnitFastPath;
  readonly #jobs: JobTracker;
  /** The units that the previous pass restarted because it found them down. */
  #healed: ReadonlySet<string> = new Set();
  #wasRegistered = false;
  /** systemd has reported a change since the last list of all units was requested. */
  #hasSystemdChanged = false;
  /** Whether a probe or a preparation has produced a result since the current pass began. */
  #hasNews = false;
  /** Whether the last pass served a request and is nearly done. The loop then pauses less. */
  #isForRequest = false;
  /** The inputs of the last pass, or null if that pass left something to do or to publish. */
  #settled: PassInputs | null = null;

  constructor(options: AgentOptions) {
    const { clock, log, observer } = options;
    this.#options = options;
    this.#loop = new ReconcileLoop({
      clock,
      pass: (signal) => this.#pass(signal),
      resyncMs: options.pollMs,
      maxBackoffMs: 2_000,
      restMs: (passMs) => Math.min(maxRestMs, this.#isForRequest ? passMs / 4 : passMs),
      savedRestMs: 100,
      ...(observer === undefined ? {} : { onPass: observer.passed }),
      onFailure: (err, failures) => {
        // The first passes always fail while musterd, etcd or D-Bus starts. That needs no warning.
        if (failures === 3 || failures % 60 === 0)
          log.warn(
            { err, failures },
            'the agent cannot check its units now and leaves them as they are',
          );
      },
    });
    this.#applier = new Applier(options);
    this.#jobs = new JobTracker(options, this.#applier);
    this.#providers = createProviders(options);
    this.#firstStarts = new NewUnitFastPath(options, this.#providers);
    const unsettle = (): void => {
      this.#settled = null;
      this.#hasNews = true;
      this.#loop.kick();
    };
    this.#preparations = new PrerequisiteFetcher(this.#providers, unsettle);
    this.#ports = new AutoPortAllocator(options, () => {
      // systemd restarts a crashing unit on its new port without a task.
      options.firewall?.changed();
      unsettle();
    });
    const prober = bundleAwareProber(this.#ports.resolving(options.prober), options);
    this.#health = new UnitHealthMonitor({ ...options, prober }, unsettle);
    this.leaving = new ClientDrainController(options, this.#health, unsettle);
    this.#states = new UnitStateTracker(options, this.#health);
    this.#publisher = new UnitStatePublisher(options, this.#states, this.#health);
    this.#healing = new AgentRestartPolicy(log);
    this.#fileChanges = new FileChangeAdapter(options.systemd);
    this.#dependents = new DependentTracker(options);
    this.#comparison = new UnitFileComparer(log);
    this.#planner = new TaskPlanner(this.#applier, this.#comparison);
    this.#fence = new SelfFencing(options);
  }

  /** Runs until the signal aborts and the current pass has ended. Units run on. */
  async run(signal: AbortSignal): Promise<void> {
    const { registry, systemd, offlineStart } = this.#options;
    const unsubscribe = [
      registry.onChange(() => this.#loop.kick()),
      this.leaving.watch(),
      offlineStart?.onChange(() => this.#loop.kick()),
      ...this.#providers.map((provider) =>
        provider.onChange?.(() => {
          if (this.#preparations.forgetFailures(provider)) this.#applier.retryNow();
        }),
      ),
      systemd.onChange(() => {
        this.#hasSystemdChanged = true;
        this.#loop.kick();
      }),
      systemd.onJobEnd((end) => {
        this.#jobs.add(end);
        this.#loop.kick();
      }),
    ];
    const controllers = this.#providers.map(({ controller }) => controller);
    const parts = [this.#loop, this.#fence, offlineStart, ...controllers];
    await Promise.all(parts.flatMap((part) => part?.run(signal) ?? []));
    this.#health.close();
    for (const undo of unsubscribe) undo?.();
  }

  /** Publishes the states once more. To be called after `run` has ended. */
  async report(): Promise<void> {
    const { registry, systemd } = this.#options;
    const checkpoints = this.#checkpoints;
    if (checkpoints === null) return;
    const snapshot = registry.snapshot();
    const loaded = indexUnitsByName(await systemd.listUnits());
    await this.#inputs.readMarks(snapshot, checkpoints, systemd);
    const inputs = this.#inputs.read(snapshot, loaded, checkpoints, this.#files);
    await this.#publisher.publish(inputs, {
      ...this.#events(snapshot, [], checkpoints),
      healed: new Set(),
      awaited: new Map(),
    });
  }

  /** Returns the units that were up in the last pass. */
  unitsUp(): readonly string[] {
    return this.#states.unitsWhere(isRunningOrChanging);
  }

  /** Changes `AgentOptions.pollMs`. */
  setPoll(ms: number): void {
    this.#loop.setResync(ms);
  }

  /** Counts this machine's units by active state, as of the last pass. */
  activeStates(): ReadonlyMap<string, number> {
    return this.#states.countByActiveState();
  }

  /** Returns the units of the last pass, also those that are kept or being removed. */
  unitNames(): readonly string[] {
    return [...this.#states.states.keys()];
  }

  /** Returns the directories and volumes in which each service of this machine keeps data. */
  unitData(): ReadonlyMap<string, readonly string[]> {
    return this.#health.unitData();
  }

  /** Returns the units that were flapping in the last pass. */
  flapping(): readonly string[] {
    return this.#states.flapping();
  }

  unhealthy(): number {
    return this.#states.unitsWhere(({ check }) => check?.status === 'failing').length;
  }

  /** An added or removed `await` in a pass changes the digests of the simulation. */
  async #pass(signal: AbortSignal): Promise<void> {
    const source = this.#etcdSource() ?? (await this.#offlineSource());
    if (source === null) return;
    const pass = await this.#begin(source, signal);
    const starts = await this.#planFirstStarts(pass);
    if (starts.length > 0 && !signal.aborted) return this.#runTasks(starts, pass);
    const observation = await this.#observe(pass);
    if (observation === null) return;
    const isAllReported = await this.#report(pass, observation);
    const plan = await this.#plan(pass, observation);
    if (plan === null) return;
    await this.#act(pass, plan);
    this.#finish(pass, observation, plan, isAllReported);
  }

  /** Reads the assignments and the checkpoints, and starts to prefetch new unit files. */
  async #begin(source: AssignmentSource, signal: AbortSignal): Promise<Pass> {
    const { keptFiles, unitHost } = this.#options;
    const snapshot = source.reader.snapshot();
    this.#checkpoints ??= await this.#loadCheckpoints();
    const checkpoints = this.#checkpoints;
    checkpoints.follow(snapshot);
    await checkpoints.retry();
    await keptFiles?.collect(snapshot, () => checkpoints.all(), unitHost);
    // Read the finished jobs before listing the units, so that the list shows their effects.
    const endedBefore = this.#jobs.list();
    const texts =
      this.#settled?.snapshot === snapshot
        ? source.reader
        : this.#readAhead.begin(snapshot.assignments, this.#files, source.reader);
    return { source, signal, snapshot, checkpoints, endedBefore, texts };
  }

  /** Runs the fast path: reports the units that it started last time, and plans new starts. */
  async #planFirstStarts(pass: Pass): Promise<readonly UnitTask[]> {
    const { source, snapshot, checkpoints, endedBefore: ended, texts } = pass;
    const known = { checkpoints, files: this.#files, isLeaseValid: source.isLeaseValid };
    const finished = this.#firstStarts.takeFinished(snapshot, ended);
    if (finished.length > 0) {
      await this.#jobs.record(ended, checkpoints);
      const inputs = await this.#firstStarts.read(finished, known);
      const loaded = indexUnitsByName(inputs.flatMap((input) => input.loaded ?? []));
      this.#healing.observeEnds(ended, loaded);
      const events = this.#events(snapshot, ended, checkpoints);
      await this.#publisher.publish(inputs, { ...events, isPartial: true });
    }
    const hasNews = ended.length > 0 || this.#hasSystemdChanged;
    const starts = hasNews ? [] : await this.#firstStarts.tasks(snapshot, texts, known);
    this.#isForRequest = starts.length > 0;
    return starts;
  }

  /** Reads the state of all units. Returns null if nothing has changed since an idle pass. */
  async #observe(pass: Pass): Promise<Observation | null> {
    const { source, snapshot, checkpoints, endedBefore } = pass;
    const { registry, systemd, keptFiles } = this.#options;
    this.#hasSystemdChanged = false;
    const listed = await systemd.listUnits();
    const passInputs = {
      snapshot,
      listed,
      session: registry.session(),
      isLeaseValid: this.#isLeaseValid(),
    };
    const hasWork = endedBefore.length > 0 || this.#areFilesDue();
    if (!hasWork && isSamePassInputs(this.#settled, passInputs)) return null;
    this.#settled = null;
    this.#hasNews = false;
    this.#firstStarts.cancel();
    const loaded = indexUnitsByName(listed);
    const ended = this.#jobs.shownIn(loaded, endedBefore);
    this.#healing.observe(ended, loaded);
    await this.#jobs.record(ended, checkpoints);
    await this.#jobs.recordLost(loaded, checkpoints);
    await this.#jobs.recordLaterRuns(loaded, checkpoints);
    this.#applier.forgetEnded((unit) => isRunningOrChanging(loaded.get(unit) ?? null));
    if (this.#areFilesDue()) await this.#readFiles();
    await this.#inputs.readMarks(snapshot, checkpoints, systemd);
    const inputs = this.#inputs.read(snapshot, loaded, checkpoints, this.#files);
    this.#applier.keepOnly(this.#inputs);
    await this.#healing.read(inputs, source.reader);
    const events = { loaded, ended, awaited: this.#jobs.awaited, checkpoints };
    if (snapshot.isUpgraded) await this.#dependents.observe(inputs, source.reader, events);
    const texts = source.isLeaseValid() ? (keptFiles?.addTo(source.reader) ?? source.reader) : null;
    if (texts !== null) await this.#comparison.read(inputs, texts);
    return { passInputs, loaded, ended, inputs, texts, isBusy: this.#inputs.hasNewAssignments };
  }

  /** Publishes the states of the units. Returns false if a later pass has more to publish. */
  async #report({ snapshot, checkpoints }: Pass, observation: Observation): Promise<boolean> {
    const { inputs, ended, isBusy, texts } = observation;
    const events = { ...this.#events(snapshot, ended, checkpoints), isBusy, texts };
    const isAllPublished = await this.#publisher.publish(inputs, events);
    this.#jobs.remove(ended);
    this.#healed = new Set();
    // A download that was reported may have ended since.
    return isAllPublished && events.downloads.size === 0;
  }

  /** Decides the next task of each unit. Returns null after an abort, or an accepted restore. */
  async #plan(pass: Pass, { inputs, loaded }: Observation): Promise<Plan | null> {
    const { registry, systemd, bootId } = this.#options;
    const { source, snapshot, checkpoints } = pass;
    const isStopping = inputs.some(mayNeedStart) && (await systemd.isStopping());
    if (pass.signal.aborted) return null;
    const fenced = await systemd.fenced();
    // Publishing can take seconds, so the tasks have to be based on the current assignments.
    const latest = source.reader.snapshot();
    const { acceptedAt, isOnHold } = latest;
    if (acceptedAt !== snapshot.acceptedAt) {
      this.#loop.kick();
      return null;
    }
    const isLeaseValid = this.#isLeaseValid();
    const facts = { isStopping, isLeaseValid, fenced: new Set(fenced.keys()) };
    if (isLeaseValid && fenced.size > 0) {
      // Units that were up at the start of the pass may have been fenced since, so list them again.
      await clearFencedMarks(systemd, fenced, indexUnitsByName(await systemd.listUnits()));
    }
    const present = await refreshUnitsBeforeStart(
      latest === snapshot ? inputs : this.#inputs.read(latest, loaded, checkpoints, this.#files),
      systemd,
    );
    for (const { controller } of this.#providers) {
      if (source.reader === registry) controller?.setUnits(present, acceptedAt);
      else controller?.setOfflineUnits?.(present, source.reader);
    }
    const timers = isOnHold ? [] : timerSettingsOf(present);
    if (timers.length > 0) await systemd.configureTimers(timers);
    const rules = this.#dependents.rules(present, checkpoints, this.#healing.rule(present));
    const all = { ...facts, ...rules, bootId, acceptedAt, isOnHold };
    const tasks = this.#planner.tasks(present, all, source.plan);
    return { snapshot: latest, inputs: present, facts: all, tasks };
  }

  /** Carries out the tasks that need not wait for a download, a credential, a run, a port or clients. */
  async #act(pass: Pass, { tasks, inputs, snapshot }: Plan): Promise<void> {
    const { checkpoints, texts } = pass;
    const prepared = await this.#preparations.sort(tasks, inputs, texts);
    const serving = new Set(this.#states.unitsWhere(isServing));
    const context = { inputs, serving, checkpoints, texts, health: this.#health };
    const clear = await this.#ports.holdBackClashes(prepared, context);
    const adapted = snapshot.isUpgraded ? await this.#fileChanges.sort(clear, context) : clear;
    const sorted = await this.#ports.sort(await this.leaving.sort(adapted, context), context);
    if (this.#applier.postpone(sorted)) this.#loop.kick();
    const ready = sorted.ready.filter((task) => !this.#health.mustWaitForCommand(task));
    await this.#runTasks(ready, pass);
  }

  async #runTasks(all: readonly UnitTask[], { source, checkpoints }: Pass): Promise<void> {
    const tasks = all.slice(0, tasksPerPass);
    if (tasks.length === 0 && !this.#options.systemd.needsReload()) return;
    this.#health.beforeTasks(tasks);
    const outcome = await this.#applier.apply(tasks, {
      checkpoints,
      files: this.#files,
      awaited: this.#jobs.awaited,
      marksAtRequest: this.#jobs.marksAtRequest,
      isLeaseValid: source.isLeaseValid,
      beforeStops: (units) => this.#publisher.announceStops(units, this.leaving.cut),
    });
    this.#healed = new Set(outcome.healed);
    const more = all.length > tasks.length || outcome.doneWithoutJob > 0;
    if (more) this.#loop.kick();
    if (outcome.failed > 0) this.#filesReadAt = -Infinity;
  }

  /** Records whether the pass has left nothing to do, which lets later passes take shortcuts. */
  #finish(pass: Pass, observation: Observation, plan: Plan, isAllReported: boolean): void {
    const { passInputs, ended, isBusy } = observation;
    this.#isForRequest = (isBusy || ended.length > 0) && this.#jobs.awaited.size <= 1;
    const isIdle =
      isAllReported &&
      plan.tasks.length === 0 &&
      this.leaving.isIdle() &&
      plan.inputs.every((input) => this.#comparison.compare(input) !== null) &&
      this.#jobs.awaited.size === 0 &&
      pass.checkpoints.unwritten.size === 0 &&
      !this.#applier.hasDelays();
    if (!isIdle) return;
    if (!isBusy && !this.#hasNews) this.#settled = passInputs;
    if (plan.facts.isLeaseValid && plan.facts.fenced.size === 0 && this.#preparations.isIdle())
      this.#firstStarts.allow(plan.snapshot);
  }

  async #loadCheckpoints(): Promise<CheckpointCache> {
    const checkpoints = await CheckpointCache.load(this.#options.checkpoints, this.#options.log);
    await this.#ports.resume(checkpoints);
    return checkpoints;
  }

  #events(
    snapshot: AgentSnapshot,
    ended: readonly JobEnd[],
    checkpoints: CheckpointCache,
  ): EventsSinceLastPass {
    return {
      ended: new Set(ended.map((end) => end.unit)),
      checkpoints,
      texts: this.#options.registry,
      healed: this.#healed,
      isBusy: false,
      isPartial: false,
      problems: this.#applier.problems,
      downloads: this.#preparations.downloads(),
      awaited: this.#jobs.awaited,
      unreadable: new Set(snapshot.unreadable),
    };
  }

  /** Returns null until the machine has registered, because it may be a clone of a live one. */
  #etcdSource(): AssignmentSource | null {
    const { registry, offlineStart } = this.#options;
    if (!this.#wasRegistered && registry.session() !== null) {
      this.#wasRegistered = true;
      offlineStart?.forbid('it is registered');
    }
    if (!this.#wasRegistered) return null;
    return { reader: registry, plan: planUnitTask, isLeaseValid: () => this.#isLeaseValid() };
  }

  /** Returns the cached assignments, or null if units may not be started without etcd now. */
  async #offlineSource(): Promise<AssignmentSource | null> {
    const reader = (await this.#options.offlineStart?.reader()) ?? null;
    return reader === null
      ? null
      : { reader, plan: planOfflineUnitStart, isLeaseValid: () => true };
  }

  #isLeaseValid(): boolean {
    const { registry, clock } = this.#options;
    return hasLease(registry.lease(), clock.monotonic());
  }

  #areFilesDue(): boolean {
    return this.#options.clock.monotonic() - this.#filesReadAt >= filesEveryMs;
  }

  async #readFiles(): Promise<void> {
    this.#files = new Map(await this.#options.systemd.files());
    this.#filesReadAt = this.#options.clock.monotonic();
  }
}

function mayNeedStart({ assignment, checkpoint, loaded }: UnitInput): boolean {
  if (assignment?.desiredState !== 'launched') return false;
  return !isRunningOrChanging(loaded) || isStartRequested(assignment, checkpoint);
}
