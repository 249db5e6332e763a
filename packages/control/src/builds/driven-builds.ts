import { isDeepStrictEqual } from 'node:util';
import { runPeriodically } from '@muster/core/runtime/periodic';
import type {
  BuildCaller,
  BuildLine,
  LocalBuildRequest,
  LocalCancelRequest,
} from '@muster/protocol/bodies';
import { perServer } from '../common/context.ts';
import type { ControlContext } from '../common/context.ts';
import { DrivenBuild } from './driven-build.ts';

const maxUnfollowedPerCaller = 8;
/** The log and result of a build stay for followers that have lost their connection. */
const keepEndedMs = 10 * 60_000;
const maxEnded = 16;
const checkIntervalMs = 1000;

/** The builds that one server drives. They exist only in its memory. */
class DrivenBuilds {
  readonly #context: ControlContext;
  /** The oldest comes first. */
  #builds: DrivenBuild[] = [];
  readonly #endedAt = new WeakMap<DrivenBuild, number>();

  constructor(context: ControlContext) {
    this.#context = context;
  }

  /** Returns the build to which a request attaches, if there is one. */
  find({
    project,
    caller,
    request: { follower, job },
  }: LocalBuildRequest): DrivenBuild | undefined {
    this.#forgetEnded();
    const own = this.#builds.filter(
      (build) => build.project === project && build.caller.deployerOf === caller.deployerOf,
    );
    // These differ if the build has stored some of its outputs already.
    const { unusableDigests } = job;
    const isSameJob = (build: DrivenBuild): boolean =>
      isDeepStrictEqual({ ...build.job, rebuild: false, unusableDigests }, job);
    return (
      own.find((build) => build.hasHadFollower(follower)) ??
      own.find((build) => build.isRunning && isSameJob(build))
    );
  }

  /** Starts a build or attaches to it, and yields its lines. */
  async *follow(local: LocalBuildRequest, signal: AbortSignal): AsyncGenerator<BuildLine> {
    const { follower, resume } = local.request;
    const found = this.find(local);
    const build = found ?? this.#start(local);
    const isAttached = found !== undefined && !found.hasHadFollower(follower);
    const lines = build.follow(follower, resume?.build === build.id ? resume.offset : 0, signal);
    this.#cancelAbandoned();
    yield { type: 'started', build: build.id, server: this.#context.self.machineId, isAttached };
    yield* lines;
  }

  /**
   * Cancels the builds of a project, or else that of a follower unless it has another one.
   * @returns their number, when they have ended
   */
  async cancel({ project, caller, follower }: LocalCancelRequest): Promise<number> {
    const builds = this.#builds.filter((build) => {
      if (!build.isRunning || build.project !== project || !mayCancel(caller, build)) return false;
      if (follower === undefined) return true;
      if (!build.hasHadFollower(follower)) return false;
      build.removeFollower(follower);
      return !build.isFollowed;
    });
    for (const build of builds) build.cancel(`${caller.by} has asked for that`);
    await Promise.all(builds.map(({ ended }) => ended));
    return builds.length;
  }

  #start({ project, caller, request }: LocalBuildRequest): DrivenBuild {
    const build = new DrivenBuild(this.#context, project, caller, request.job);
    this.#builds.push(build);
    void this.#watch(build);
    return build;
  }

  /** Cancels a build when its reason to run is gone. */
  async #watch(build: DrivenBuild): Promise<void> {
    const { clock, units, access } = this.#context;
    const { name, generation, deployerOf } = build.caller;
    let hadLimits = false;
    const period = { clock, everyMs: checkIntervalMs, signal: build.endSignal };
    await runPeriodically(period, async () => {
      this.#cancelAbandoned();
      try {
        const identities = await access?.registry.follow();
        if (generation !== null && identities?.isRevoked(name, generation))
          build.cancel(`the login of ${name} is revoked`);
        const hasLimits = (await units.cluster()).snapshot().limits.has(build.project);
        if (deployerOf !== null && hadLimits && !hasLimits) build.cancel('its limits are removed');
        hadLimits = hasLimits;
      } catch {
        // Without etcd the build stores nothing, and the next round looks again.
      }
    });
    this.#endedAt.set(build, clock.monotonic());
    this.#forgetEnded();
  }

  #cancelAbandoned(): void {
    const running = this.#builds.filter(({ isRunning }) => isRunning);
    for (const [index, build] of running.entries()) {
      if (build.isFollowed) continue;
      const newer = running.slice(index + 1);
      const unfollowed = newer.filter((each) => !each.isFollowed && hasSameOwner(each, build));
      if (newer.some((each) => replaces(each, build)))
        build.cancel('nobody followed it when a newer one was waiting');
      else if (unfollowed.length >= maxUnfollowedPerCaller)
        build.cancel(`its caller has ${unfollowed.length} newer builds that nobody follows`);
    }
  }

  #forgetEnded(): void {
    const oldest = this.#context.clock.monotonic() - keepEndedMs;
    const recent = this.#builds.filter((build) => (this.#endedAt.get(build) ?? -Infinity) > oldest);
    const byEnd = (build: DrivenBuild): number => this.#endedAt.get(build) ?? 0;
    const kept = recent.sort((a, b) => byEnd(a) - byEnd(b)).slice(-maxEnded);
    this.#builds = this.#builds.filter(
      (build) => !this.#endedAt.has(build) || kept.includes(build),
    );
  }
}

export const drivenBuildsOf = perServer((context) => new DrivenBuilds(context));

function mayCancel({ deployerOf }: BuildCaller, build: DrivenBuild): boolean {
  return deployerOf === null || deployerOf === build.caller.deployerOf;
}

/** Whether a newer build would have to wait for the lock of an older one, and may cancel it. */
function replaces(newer: DrivenBuild, older: DrivenBuild): boolean {
  return (
    newer.project === older.project &&
    newer.job.architecture === older.job.architecture &&
    (newer.job.image === undefined) === (older.job.image === undefined) &&
    mayCancel(newer.caller, older)
  );
}

/** The deployers of a project count as one caller, as they do for budgets. */
function hasSameOwner({ caller: a }: DrivenBuild, { caller: b }: DrivenBuild): boolean {
  return a.deployerOf === b.deployerOf && (a.deployerOf !== null || a.name === b.name);
}
