import type { PackageReport, PackageUpdates, UndoReport } from '@muster/core/model/package-updates';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { runPeriodically } from '@muster/core/runtime/periodic';
import { isRolledBack, undoOf } from '@muster/core/updates/package-undo';
import { describeNetworkWarning, describeUndoRefusal, withUndoStatus } from './undo-report.ts';
import type { UndoStatus, UpdateUndo } from './undo/update-undo.ts';

type Protection = Parameters<UpdateUndo['protect']>[0];

interface RollbackOptions extends ClockAndLog {
  readonly machine: string;
  readonly undo: UpdateUndo;
  readonly otherServers: () => Promise<Pick<Protection, 'servers' | 'quorum'>>;
  /** @throws if they are not known yet */
  readonly stickyUnits: () => readonly string[];
  readonly hasLease: () => boolean;
}

interface Ability {
  readonly report: UndoReport;
  readonly lacksRoom: boolean;
}

const contactEveryMs = 4000;
const abilityMaxAgeMs = 10 * 60_000;

/** Decides when this machine keeps, restores and discards the files from before an update. */
export class Rollback {
  readonly #options: RollbackOptions;
  #isGuarded = false;
  #ability: (Ability & { readonly frozenAt: number; readonly at: number }) | null = null;

  constructor(options: RollbackOptions) {
    this.#options = options;
  }

  /** Tells the guard that the leader can order an undo, for as long as that is true. Never rejects. */
  async reportContact(canFollowOrders: () => boolean, signal: AbortSignal): Promise<void> {
    const { undo, stickyUnits, hasLease, clock, log } = this.#options;
    let hasWarned = false;
    await runPeriodically({ clock, everyMs: contactEveryMs, signal }, async () => {
      try {
        if (this.#isGuarded && hasLease() && canFollowOrders())
          await undo.noteContact(stickyUnits());
      } catch (err) {
        if (!hasWarned) log.warn({ err }, 'cannot tell the update guard that the cluster answers');
        hasWarned = true;
      }
    });
  }

  async hasGivenUp(frozenAt: number): Promise<boolean> {
    const status = await this.#status();
    return status?.frozenAt === frozenAt && status.cause !== undefined;
  }

  /**
   * Prepares an installation, and returns a prefix for its command line. Like `sudo`, the prefix is
   * a program that runs the remaining arguments: it first saves the old files and starts the guard.
   * The prefix is empty if this update needs no way back.
   */
  async prepare(updates: PackageUpdates): Promise<readonly string[]> {
    const { rollback, frozenAt, canary, upgrade } = updates;
    const { machine, undo, otherServers, stickyUnits } = this.#options;
    const status = await this.#status();
    // After a failed boot, the kept kernel may be the only one that works.
    const needsKeptKernel = status?.cause === 'boot-failed';
    const isRepair = canary?.machine === machine && canary.isRepair === true;
    if (rollback === true || needsKeptKernel)
      return undo.protect({
        frozenAt,
        ...(await otherServers()),
        stickyUnits: stickyUnits(),
        leavesBootLoader: updates.leavesBootLoader === true && !needsKeptKernel,
        needsRoom: rollback === true && !isRepair && upgrade?.isForced !== true,
      });
    if (status !== null) await undo.discard();
    return [];
  }

  /**
   * Restores the old files if the leader permits that, or discards them if they are no longer needed.
   * @returns whether an undo has begun and the machine has not rebooted since
   */
  async follow(updates: PackageUpdates | undefined): Promise<boolean> {
    const { machine, undo, log } = this.#options;
    const status = await this.#status();
    if (status === null) return false;
    const isPermitted =
      updates?.frozenAt === status.frozenAt && undoOf(updates, machine)?.stage === 'undoing';
    if (isPermitted && status.state === 'kept' && status.refusal === undefined) {
      log.warn({}, 'rolling the package update back');
      await undo.undo();
      return true;
    }
    if (isObsolete(status, updates, machine))
      await undo
        .discard()
        .catch((err: unknown) => log.warn({ err }, 'cannot discard the old files'));
    return status.state === 'undoing' || status.state === 'undone';
  }

  /** @param report - was read before this call, so that it cannot have seen an unreported undo */
  async addTo(report: PackageReport, updates: PackageUpdates): Promise<PackageReport> {
    const { rollback, leavesBootLoader } = updates;
    const status = await this.#status();
    if (status?.frozenAt === report.frozenAt) return withUndoStatus(report, status);
    // The download takes room, and tells how much the installation needs.
    if (report.state === 'downloading') this.#ability = null;
    if (rollback !== true || report.state === 'downloading') return report;
    const { report: ability, lacksRoom } = await this.#readAbility(report.frozenAt);
    const { bootsOnce, ...common } = ability;
    const undo = bootsOnce && !leavesBootLoader ? ability : common;
    if (!lacksRoom || !mayWait(report, updates, this.#options.machine)) return { ...report, undo };

    // The leader passes over an unavailable machine, so the others still get their updates.
    const error = describeUndoRefusal({ code: 'no-space' });
    return { ...report, undo, state: 'unavailable', error, lacksRoomForUndo: true };
  }

  async #status(): Promise<UndoStatus | null> {
    // A status that cannot be read may have a guard too, which must not miss musterd.
    this.#isGuarded = true;
    const status = await this.#options.undo.status();
    this.#isGuarded = status !== null;
    return status;
  }

  async #readAbility(frozenAt: number): Promise<Ability> {
    const { undo, otherServers, clock } = this.#options;
    const at = clock.monotonic();
    if (this.#ability?.frozenAt === frozenAt && at - this.#ability.at < abilityMaxAgeMs)
      return this.#ability;
    const { refusal, bootsOnce, warning } = await undo.ability((await otherServers()).servers);
    const report: UndoReport = {
      state: 'none',
      ...(refusal && { refusal: describeUndoRefusal(refusal) }),
      ...(bootsOnce && { bootsOnce }),
      ...(warning && { warning: describeNetworkWarning(warning) }),
    };
    this.#ability = { report, lacksRoom: refusal?.code === 'no-space', frozenAt, at };
    return this.#ability;
  }
}

/**
 * Whether the machine has an ordinary update that has not begun. A repair has no way back anyway,
 * and a release upgrade has its own refusal.
 */
function mayWait(
  { state, plan, upgrade }: PackageReport,
  { begun, canary }: PackageUpdates,
  machine: string,
): boolean {
  if (state !== 'ready' || plan.length === 0 || upgrade !== undefined) return false;
  const needsRepair = canary?.machine === machine && !isRolledBack(canary);
  return !needsRepair && !begun.includes(machine);
}

/**
 * Whether the files from before an update may be discarded. They are the only way back, so they stay
 * for as long as anything may still ask for them. The first row that matches applies. A freeze is
 * one round of updates, and `frozenAt` identifies it.
 *
 * | state                       | condition                                            | files   |
 * | --------------------------- | ---------------------------------------------------- | ------- |
 * | installing, undoing, undone |                                                      | keep    |
 * | rebooted                    | the cluster is still at this freeze                  | keep    |
 * |                             | otherwise                                            | discard |
 * | kept, unprotected           | the updated system has failed to boot                | keep    |
 * |                             | the cluster has no record of updates                 | discard |
 * |                             | the cluster is at an earlier freeze                  | keep    |
 * |                             | the cluster is at a later freeze                     | discard |
 * |                             | the leader has recorded an undo for this machine     | keep    |
 * |                             | rollback is on, and the update is still being tested | keep    |
 * |                             | otherwise                                            | discard |
 */
function isObsolete(
  { state, cause, frozenAt }: UndoStatus,
  updates: PackageUpdates | undefined,
  machine: string,
): boolean {
  // The installation or undo is under way, or still needs its reboot.
  if (state === 'installing' || state === 'undoing' || state === 'undone') return false;

  // The undo is complete. Its status stays so that this freeze is still reported as failed.
  if (state === 'rebooted') return updates?.frozenAt !== frozenAt;

  // The kept kernel may be the only one that boots.
  if (cause === 'boot-failed') return false;

  if (updates === undefined) return true;
  // An earlier freeze comes from a restored backup, and says nothing about this update.
  if (updates.frozenAt < frozenAt) return false;
  if (updates.frozenAt !== frozenAt) return true;

  if (undoOf(updates, machine) !== undefined) return false;

  const isBeingTested = updates.canary?.machine === machine || updates.begun.includes(machine);
  const mayBeUndone = updates.rollback === true && isBeingTested;
  return !mayBeUndone;
}
