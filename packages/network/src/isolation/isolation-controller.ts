import { Mutex } from '@muster/core/runtime/concurrency';
import { messageOf } from '@muster/core/runtime/errors';
import type { Log } from '@muster/core/runtime/log';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import type { ComponentContext, MachineRecordUpdater } from '@muster/host/config/running-config';
import { InotifyWatches } from '@muster/host/runtime/inotify-watches';
import { isStoreCurrent, onStoreCurrentChange } from '@muster/registry/current-store';
import type { Registry } from '@muster/registry/registry';
import type { Metrics } from '@muster/telemetry/metrics';
import { IsolationError, openIsolationFirewall } from './nftables.ts';
import type { IsolationFirewall } from './nftables.ts';
import { IsolationPolicySource } from './policy-source.ts';
import type { PolicySourceOptions } from './policy-source.ts';
import { isIsolated, unknownProject } from './rules.ts';
import type { IsolationPolicy } from './rules.ts';

interface IsolationOptions extends PolicySourceOptions {
  readonly firewall: IsolationFirewall;
  readonly refusalMetric: Metrics['connectionsRefused'];
  readonly log: Log;
}

const resyncMs = 15_000;
/** Units that start together share one look at the tables. */
const listingValidMs = 1_000;
const retryMs = 3_000;
/** The machine reports a problem when the rules could not be loaded for this long. */
const patienceMs = 60_000;

/**
 * Keeps the firewall of this machine in line with the limits of all projects. The rules stay when
 * musterd stops. A cluster without isolated projects has none.
 */
export class IsolationController {
  readonly #options: IsolationOptions;
  readonly #source: IsolationPolicySource;
  readonly #loop: ReconcileLoop;
  readonly #passes = new Mutex();
  #updateMachine: MachineRecordUpdater = () => undefined;
  #watches: InotifyWatches | null = null;
  /** The policy and the slices for which the tables were loaded, or null if that is unknown. */
  #loaded: string | null = null;
  #listedAt = -Infinity;
  #counted = new Map<string, number>();
  /** The projects for which a counter was seen, and which therefore have a series in the metric. */
  readonly #metered = new Set<string>();
  #hasPassedProbe = false;
  /** The projects of the last attempt that has succeeded. */
  #enforcedProjects: string | null = null;
  /** Why the last attempt has failed, when that was, and since when attempts fail. */
  #failure: { text: string; at: number; since: number } | null = null;
  #problem: string | null = null;

  constructor(options: IsolationOptions) {
    this.#options = options;
    this.#source = new IsolationPolicySource(options, () => this.changed());
    this.#loop = new ReconcileLoop({
      clock: options.clock,
      pass: () => this.#pass(),
      resyncMs,
      restMs: () => 100,
      maxBackoffMs: resyncMs,
      onFailure: (err) => options.log.warn({ err }, 'cannot read which projects are isolated'),
    });
  }

  changed(): void {
    this.#loop.kick();
  }

  /** Never rejects. */
  async run(updateMachine: MachineRecordUpdater, signal: AbortSignal): Promise<void> {
    this.#updateMachine = updateMachine;
    if (this.#problem !== null) updateMachine({ isolationProblem: this.#problem });
    await this.#loop.run(signal);
    this.#watches?.close();
  }

  /**
   * Brings the rules up to date before a unit of the project is written or started, or a run begins.
   * @throws {MusterError} if the project is or may be isolated, and its rules are not in force
   */
  async prepare(project: string): Promise<void> {
    await this.#source.catchUp();
    await this.#passes.run(async () => {
      const policy = await this.#source.read();
      if (!policy.projects.some(isIsolated)) return;
      // An attempt may take long to fail, so the units do not each repeat it.
      const isRecent =
        this.#options.clock.monotonic() - (this.#failure?.at ?? -Infinity) < resyncMs;
      if (!isRecent) await this.#enforce(policy);
      const own = policy.projects.find((each) => each.project === project);
      if (this.#failure === null || own === undefined || !isIsolated(own)) return;
      const { text } = this.#failure;
      throw new IsolationError(`this machine cannot enforce --connect of ${project}: ${text}`);
    });
  }

  /** Returns `StoredLimits.createdAt`, also after a boot without etcd. Call `prepare` first. */
  async limitsCreatedAt(project: string): Promise<number | undefined> {
    const { projects } = await this.#passes.run(() => this.#source.read());
    return projects.find((each) => each.project === project)?.createdAt;
  }

  async #pass(): Promise<void> {
    await this.#passes.run(async () => {
      const policy = await this.#source.read();
      await this.#enforce(policy);
      await this.#removeLeftovers(policy).catch((err: unknown) => {
        this.#options.log.warn({ err }, 'cannot remove the slice or the rules of a former project');
      });
    });
    // A slice that is restarted gets a new cgroup, which counts as unknown until the next load.
    const before = this.#watches;
    this.#watches = new InotifyWatches(() => this.changed());
    if (this.#loaded !== null) this.#watches.add(this.#options.firewall.sliceDirectory);
    before?.close();
  }

  /** Removes the slices of projects without limits, and the counters of those without rules. */
  async #removeLeftovers({ projects }: IsolationPolicy): Promise<void> {
    const { firewall, refusalMetric } = this.#options;
    await firewall.stopSlicesExcept(projects.map(({ project }) => project));
    // After a failure, the former rules may still be in force.
    if (this.#failure !== null) return;
    const isolated = new Set(projects.filter(isIsolated).map(({ project }) => project));
    for (const project of this.#metered) {
      if (isolated.has(project) || project === unknownProject) continue;
      if (this.#loaded !== null) await firewall.removeProject(project);
      refusalMetric.remove(project);
      this.#counted.delete(project);
      this.#metered.delete(project);
    }
  }

  /** Sets `#failure` instead of rejecting. */
  async #enforce(policy: IsolationPolicy): Promise<void> {
    const { firewall, clock, log } = this.#options;
    // The policy is saved first, so that a boot without etcd knows it even if the load fails.
    await this.#source.save(policy).catch((err: unknown) => {
      log.warn({ err }, 'cannot save the isolation of projects for a boot without etcd');
    });
    const projects = JSON.stringify(policy.projects);
    const outcome = await this.#apply(policy).catch((err: unknown) => {
      log.warn({ err }, 'cannot update the rules that isolate projects');
      return { text: messageOf(err), isLasting: false };
    });
    if (outcome === null) {
      [this.#failure, this.#enforcedProjects] = [null, projects];
      this.#loop.setResync(resyncMs);
      return this.#report(null);
    }
    const at = clock.monotonic();
    this.#hasPassedProbe = false;
    this.#failure = { text: outcome.text, at, since: this.#failure?.since ?? at };
    this.#loop.setResync(outcome.isLasting ? resyncMs : retryMs);
    // A problem moves the isolated units away, which is needless while their rules are in force.
    const isInForce = firewall.isInstalled() && projects === this.#enforcedProjects;
    if (outcome.isLasting || (!isInForce && at - this.#failure.since >= patienceMs))
      this.#report(outcome.text);
  }

  /** Returns what the probe has found. That is lasting unless this boot has had the rules. */
  async #apply(policy: IsolationPolicy): Promise<{ text: string; isLasting: boolean } | null> {
    const { firewall } = this.#options;
    const isWanted = policy.projects.some(isIsolated);
    if (!isWanted) {
      this.#loaded = null;
      await firewall.remove();
    }
    // The probe also runs without isolated projects, because the first limits depend on its result.
    const text = this.#hasPassedProbe ? null : await firewall.probe();
    if (text !== null) return { text, isLasting: !firewall.isInstalled() };
    this.#hasPassedProbe = true;
    if (isWanted) await this.#load(policy);
    return null;
  }

  async #load(policy: IsolationPolicy): Promise<void> {
    const { firewall, clock, log } = this.#options;
    const slices = await firewall.startSlices(policy.projects.map(({ project }) => project));
    const wanted = JSON.stringify([policy, slices]);
    if (wanted === this.#loaded) {
      if (clock.monotonic() - this.#listedAt < listingValidMs) return;
      await this.#countRefusals();
      if (await firewall.areLoaded()) return;
      log.warn({}, 'a table that isolates projects was removed or emptied, and is loaded again');
    }
    this.#loaded = null;
    await firewall.load(policy);
    this.#loaded = wanted;
    this.#listedAt = clock.monotonic();
  }

  /** Passes on the refusals since the last call. */
  async #countRefusals(): Promise<void> {
    const { firewall, refusalMetric, clock } = this.#options;
    const tables = [await firewall.refusals('ordinary'), await firewall.refusals('owned')];
    this.#listedAt = clock.monotonic();
    // The owned table sees a refused packet only while the ordinary one is missing.
    const counted = tables[0] ?? tables[1] ?? new Map<string, number>();
    for (const [project, count] of counted) {
      const before = tables[0] === null ? 0 : (this.#counted.get(project) ?? 0);
      refusalMetric.add(project, count < before ? count : count - before);
      this.#metered.add(project);
    }
    this.#counted = new Map(tables[0]);
  }

  #report(problem: string | null): void {
    if (problem === this.#problem) return;
    this.#problem = problem;
    if (problem === null) this.#options.log.info({}, 'this machine can isolate projects now');
    else this.#options.log.info({ problem }, 'this machine takes no projects with --connect');
    this.#updateMachine({ isolationProblem: problem ?? undefined });
  }
}

/** Returns null for a machine that can have no confined units. */
export function createIsolationController(
  context: ComponentContext & { readonly registry: Registry; readonly metrics: Metrics },
): IsolationController | null {
  const { config, registry, metrics, clock, log } = context;
  if (config.membership === undefined || config.agent.manager !== 'system') return null;
  const { limits, machines, contact } = registry;
  const controller = new IsolationController({
    limits,
    machines,
    contact,
    revision: () => registry.revision(),
    isStoreCurrent: () => isStoreCurrent(registry),
    clock,
    stateDirectory: config.state,
    firewall: openIsolationFirewall(),
    refusalMetric: metrics.connectionsRefused,
    log: log.child({ component: 'isolation' }),
  });
  onStoreCurrentChange(registry, () => controller.changed());
  return controller;
}
