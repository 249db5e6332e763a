import { planProject } from '@muster/control/projects/apply-project';
import { renderRollout } from '@muster/control/projects/render-projects';
import type { ClusterSnapshot, ClusterView } from '@muster/core/interfaces/cluster-view';
import type { ProjectRevision } from '@muster/core/model/project';
import type { RolloutBody } from '@muster/protocol/bodies';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { dataUnit, isFailure, jobUnit, unitsOf, versionIn, versionsOf } from './folder.ts';
import type { Folder, Version } from './folder.ts';
import { isHopeless, isTrueCause, trueRefusalOf } from './reasons.ts';
import type { DeploysRig } from './rig.ts';

export const project = 'shop';
export type Request = Folder | 'undo' | 'retry';

/** The leader rolls back after 2 s, so a rollout has ended when it has been stuck for longer. */
const stuckMs = 5_000;
const explainer = createExplainer();

/**
 * Checks V2, V3 and V4. What a revision should run follows from the user's requests, and what it
 * does run from the systemds. The records only say which revisions exist and are completed.
 */
export class DeployChecker {
  /** Whether the last step has judged a rollout that has ended. */
  hasEnded = false;
  /** The rollout as `status` has shown it at the last step. */
  rollout: RolloutBody | null = null;
  readonly #rig: DeploysRig;
  readonly #view: ClusterView;
  readonly #requests = new Map<string, Request>();
  readonly #revisions = new Map<number, { folder: Folder; since: number; undoes?: number }>();
  readonly #counted = new Set<string>();
  #stuck = { key: '', since: 0 };
  /** Each version has the time at which it was first in a revision. */
  readonly #versions = new Map<number, Version & { readonly since: number }>();
  /** The failing versions with which a revision was completed. */
  readonly #missed = new Set<number>();
  #completed = 0;
  #judged = '';
  #data: { readonly incarnation: number | undefined; readonly machine: string } | null = null;

  /** @param view - belongs to no machine, so that it outlives their faults */
  constructor(rig: DeploysRig, view: ClusterView) {
    this.#rig = rig;
    this.#view = view;
  }

  get leader(): string | undefined {
    return this.#view.snapshot().leader?.machine;
  }

  /** The version of the job that a retry would run. The current revision may lack the job. */
  get storedJob(): Version | undefined {
    const { units, files } = this.#view.snapshot();
    return this.#versions.get(versionIn(files.get(units.get(jobUnit)?.hash ?? '') ?? ''));
  }

  /** Returns the author by which the request's revision is recognised, even if the response is lost. */
  announce(request: Request): string {
    const author = `user${this.#requests.size + 1}`;
    this.#requests.set(author, request);
    return author;
  }

  /** An apply that finds nothing to do claims that this revision already has the folder's units. */
  unchanged(number: number, folder: Folder): void {
    const known = this.#revisions.get(number);
    if (known !== undefined) known.folder = folder;
    this.#judged = '';
  }

  async check(): Promise<void> {
    const rig = this.#rig;
    const snapshot = this.#view.snapshot();
    const done = snapshot.projects.get(project)?.done;
    if (done === undefined || rig.violation !== null) return;
    const stored = [...(snapshot.projectRevisions.get(project)?.values() ?? [])];
    for (const revision of stored.sort((a, b) => a.number - b.number))
      if (!this.#revisions.has(revision.number)) this.#learn(revision, done);
    this.#checkData(snapshot);
    this.#checkCompleted(done.at(-1) ?? 0);

    const rollout = renderRollout(snapshot, explainer, project);
    const { number, state, why, notUndone } = rollout;
    const key = `revision ${number} is ${[state, why, notUndone].filter(Boolean).join(': ')}`;
    if (key !== this.#stuck.key) {
      rig.trace.say('status', key);
      this.#stuck = { key, since: rig.now };
    }
    this.rollout = rollout;
    const staysStuck = state === 'stuck' && rig.now - this.#stuck.since >= stuckMs;
    this.hasEnded = rig.isCalmSince(rig.now) && (state === 'done' || staysStuck);
    if (!this.hasEnded) return;
    if (state === 'done') await this.#checkDone(rollout);
    else this.#checkStuck(rollout);
  }

  #learn({ number, origin, undoes }: ProjectRevision, done: readonly number[]): void {
    const rig = this.#rig;
    const request = undoes === undefined ? this.#requests.get(origin.by) : 'undo';
    const previous = this.#revisions.get(number - 1);
    const source =
      request === 'undo' ? done.findLast((each) => each < number - 1) : previous?.undoes;
    const folder = typeof request === 'object' ? request : this.#revisions.get(source ?? 0)?.folder;
    if (folder === undefined) return rig.report('V2', `no request explains revision ${number}`);
    this.#revisions.set(number, {
      folder,
      since: rig.now,
      ...(undoes && { undoes: undoes.number }),
    });
    for (const version of versionsOf(folder).values())
      this.#versions.getOrInsert(version.number, { ...version, since: rig.now });
    if (!folder.migrate.isRemoved) rig.jobRequested(folder.migrate.number);
    if (undoes === undefined || previous === undefined) return;
    if (versionsOf(previous.folder).values().some(isFailure))
      return rig.count('rollbacks of a folder with a failing service');
    if (!rig.isCalmSince(previous.since))
      return rig.count('rollbacks of another folder, in a fault');
    rig.report('V4', `revision ${undoes.number} is rolled back: ${undoes.why}`);
  }

  #checkData({ units }: ClusterSnapshot): void {
    const incarnation = units.get(dataUnit)?.createRevision;
    const machines = this.#rig
      .copies()
      .filter(({ unit, isActive }) => unit === dataUnit && isActive);
    if (machines[0] !== undefined) this.#data ??= { incarnation, machine: machines[0].machine };
    const data = this.#data;
    if (data === null) return;
    if (incarnation !== data.incarnation) this.#rig.report('V3', `${dataUnit} is destroyed`);
    if (machines.some(({ machine }) => machine !== data.machine))
      this.#rig.report('V3', `${dataUnit} runs away from its data on ${data.machine}`);
  }

  /** A rollout can miss a crash only if the machine is lost before it can report it. */
  #checkCompleted(number: number): void {
    const rig = this.#rig;
    if (number === this.#completed) return;
    this.#completed = number;
    for (const [unit, version] of versionsOf(this.#revision(number).folder)) {
      if (!isHopeless(rig, version) || this.#missed.has(version.number)) continue;
      if (rig.isCalmSince(this.#versions.get(version.number)?.since ?? 0) || !isFailure(version))
        return rig.report('V2', `revision ${number} is completed, but ${unit} ${version.flaw}`);
      this.#missed.add(version.number);
      rig.count('failing versions that were completed in a fault');
    }
  }

  async #checkDone({ number, undoes, restores }: RolloutBody): Promise<void> {
    const rig = this.#rig;
    const wanted = versionsOf(this.#revision(number).folder);
    const copies = rig.copies();
    const fail = (seen: string): void =>
      rig.report('V2', `revision ${number} is done, but ${seen}`);
    for (const [unit, { number: version }] of wanted) {
      const own = copies.filter((copy) => copy.unit === unit);
      const other = own.find((copy) => copy.version !== version);
      if (other !== undefined) fail(`${unit} has version ${other.version} on ${other.machine}`);
      const mayBeDown = this.#missed.has(version);
      const isThere =
        unit === jobUnit
          ? rig.begun.has(version)
          : own.some(({ isActive }) => isActive || mayBeDown);
      if (!isThere) fail(`${unit} does not run`);
    }
    const left = [...new Set(copies.map(({ unit }) => unit))].filter((unit) => !wanted.has(unit));
    const unexplained = await this.#unexplained(number, left);
    if (unexplained !== undefined) fail(`${unexplained} is still there`);
    for (const unit of left) this.#countOnce(number, `left: ${unit}`);
    const kind = undoes ? 'rolled back' : restores === null ? 'deployed' : 'undone by hand';
    this.#countOnce(number, `ended: ${kind}`);
  }

  /** Returns a unit that the plan does not list as left, or that no unit with data needs. */
  async #unexplained(number: number, left: readonly string[]): Promise<string | undefined> {
    const rig = this.#rig;
    const key = `${number} ${left.join()}`;
    if (left.length === 0 || key === this.#judged) return undefined;
    this.#judged = key;
    const request = { units: unitsOf(this.#revision(number).folder), defaults: { overlays: [] } };
    const { changes } = await planProject(rig.writer(rig.cluster.machine(1)), project, request);
    const { units, files } = this.#view.snapshot();
    const needed = new Set(units.has(dataUnit) ? [dataUnit] : []);
    // The loop also visits the members that it adds.
    for (const unit of needed)
      for (const [, other = ''] of (files.get(units.get(unit)?.hash ?? '') ?? '').matchAll(
        /^After=(.+)$/gm,
      ))
        needed.add(other);
    const isListed = (unit: string): boolean =>
      changes.some((each) => each.unit === unit && each.action === 'leave');
    return left.find((unit) => !needed.has(unit) || !isListed(unit));
  }

  #checkStuck(rollout: RolloutBody): void {
    const rig = this.#rig;
    const { number, completed } = rollout;
    const stuck = {
      rig,
      rollout,
      wanted: versionsOf(this.#revision(number).folder),
      completed: versionsOf(this.#revision(completed.at(-1) ?? 1).folder),
    };
    if (!isTrueCause(stuck)) return rig.report('V2', `the cause is not true: ${this.#stuck.key}`);
    // A rollback is never rolled back, so its cause is the whole reason.
    if (rollout.restores !== null) return this.#countOnce(number, 'ended: the way back is stuck');
    const refusal = trueRefusalOf(stuck);
    if (refusal === null)
      return rig.report('V2', `there is no true reason against a rollback: ${this.#stuck.key}`);
    this.#countOnce(number, `ended: stuck, because ${refusal}`);
  }

  #revision(number: number) {
    const found = this.#revisions.get(number);
    if (found === undefined) throw new Error(`revision ${number} is not known`);
    return found;
  }

  #countOnce(number: number, what: string): void {
    if (!this.#counted.has(`${number} ${what}`)) this.#rig.count(what);
    this.#counted.add(`${number} ${what}`);
  }
}
