import { undoOf } from '@muster/core';
import type { ClockAndLog, PackageReport, PackageUpdates, UndoReport } from '@muster/core';
import { describeRefusal, withUndoStatus } from './undo-report.ts';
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

const contactEveryMs = 4000;
const abilityMaxAgeMs = 10 * 60_000;

/** Decides when this machine keeps, restores and discards the files from before an update. */
export class Rollback {
  readonly #options: RollbackOptions;
  #isGuarded = false;
  #ability: { readonly report: UndoReport; readonly frozenAt: number; readonly at: number } | null =
    null;

  constructor(options: RollbackOptions) {
    this.#options = options;
  }

  /** Tells the guard that the leader can order an undo, for as long as that is true. Never rejects. */
  async reportContact(canFollowOrders: () => boolean, signal: AbortSignal): Promise<void> {
    const { undo, stickyUnits, hasLease, clock, log } = this.#options;
    let hasWarned = false;
    while (!signal.aborted) {
      try {
        if (this.#isGuarded && hasLease() && canFollowOrders())
          await undo.noteContact(stickyUnits());
      } catch (err) {
        if (!hasWarned) log.warn({ err }, 'cannot tell the update guard that the cluster answers');
        hasWarned = true;
      }
      await clock.sleep(contactEveryMs, signal);
    }
  }

  async hasGivenUp(frozenAt: number): Promise<boolean> {
    const status = await this.#status();
    return status?.frozenAt === frozenAt && status.cause !== undefined;
  }

  /** Prepares an installation, and returns the words that have to precede its command. */
  async prepare({ rollback, frozenAt }: PackageUpdates): Promise<readonly string[]> {
    const { undo, otherServers, stickyUnits } = this.#options;
    const status = await this.#status();
    // After a failed boot, the kept kernel may be the only one that works.
    if (rollback === true || status?.cause === 'boot-failed')
      return undo.protect({ frozenAt, ...(await otherServers()), stickyUnits: stickyUnits() });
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
      log.warn({}, 'taking the package update back');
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
  async addTo(report: PackageReport, { rollback }: PackageUpdates): Promise<PackageReport> {
    const status = await this.#status();
    if (status?.frozenAt === report.frozenAt) return withUndoStatus(report, status);
    if (rollback !== true || report.state === 'downloading') return report;
    return { ...report, undo: await this.#readAbility(report.frozenAt) };
  }

  async #status(): Promise<UndoStatus | null> {
    // A status that cannot be read may have a guard too, which must not miss musterd.
    this.#isGuarded = true;
    const status = await this.#options.undo.status();
    this.#isGuarded = status !== null;
    return status;
  }

  async #readAbility(frozenAt: number): Promise<UndoReport> {
    const { undo, clock } = this.#options;
    const at = clock.monotonic();
    if (this.#ability?.frozenAt === frozenAt && at - this.#ability.at < abilityMaxAgeMs)
      return this.#ability.report;
    const { refusal, bootsOnce } = await undo.ability();
    const report: UndoReport = {
      state: 'none',
      ...(refusal && { refusal: describeRefusal(refusal) }),
      ...(bootsOnce && { bootsOnce }),
    };
    this.#ability = { report, frozenAt, at };
    return report;
  }
}

function isObsolete(
  { state, cause, frozenAt }: UndoStatus,
  updates: PackageUpdates | undefined,
  machine: string,
): boolean {
  if (state === 'installing' || state === 'undoing' || state === 'undone') return false;
  const isCurrent = updates?.frozenAt === frozenAt;
  if (state === 'rebooted') return !isCurrent;
  // An earlier freeze comes from a restored backup, and says nothing about this update.
  if (cause === 'boot-failed' || (updates?.frozenAt ?? frozenAt) < frozenAt) return false;
  if (isCurrent && undoOf(updates, machine) !== undefined) return false;
  const isUnproven =
    updates?.canary?.machine === machine || updates?.begun.includes(machine) === true;
  return !isCurrent || !isUnproven || updates.rollback !== true;
}
