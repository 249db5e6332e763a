import type { WatchedRecords } from '@muster/core/interfaces/discovery';
import type { Maintenance } from '@muster/core/model/maintenance';
import type { PackageReport, PackageUpdates } from '@muster/core/model/package-updates';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import { unfinishedUndos } from '@muster/core/updates/package-undo';
import type { PackageManager } from './apt/apt.ts';
import type { OsStateReporter } from './os-state-reporter.ts';
import type { Rollback } from './rollback.ts';

interface PackageInstallerOptions extends ClockAndLog {
  readonly machine: string;
  readonly manager: PackageManager;
  readonly rollback: Rollback;
  readonly records: Pick<WatchedRecords<PackageUpdates>, 'snapshot' | 'onChange'>;
  readonly maintenance: () => Maintenance | null;
  readonly state: Pick<OsStateReporter, 'found' | 'findings'>;
}

/** The pause between two passes, while apt is at work or about to be, and otherwise. */
const resyncMs = { busy: 1000, idle: 60_000 };

/** Downloads and installs this machine's packages when the leader says so, and reports on them. */
export class PackageInstaller {
  readonly #options: PackageInstallerOptions;
  readonly #loop: ReconcileLoop;
  #isFailing = false;

  constructor(options: PackageInstallerOptions) {
    const { clock, log } = options;
    this.#options = options;
    this.#loop = new ReconcileLoop({
      clock,
      pass: () => this.#pass(),
      resyncMs: resyncMs.idle,
      restMs: () => 100,
      maxBackoffMs: 10_000,
      onFailure: (err, failures) => {
        this.#isFailing = true;
        const level = failures === 1 && !(err instanceof StoreUnavailableError) ? 'warn' : 'debug';
        log[level]({ err }, 'cannot continue the update of packages, will try again');
      },
    });
  }

  /** Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const unsubscribe = this.#options.records.onChange(() => this.#loop.kick());
    const contact = this.#options.rollback.reportContact(() => this.#canFollowOrders(), signal);
    await Promise.all([this.#loop.run(signal), contact]);
    unsubscribe();
  }

  /** An update that breaks dpkg or D-Bus leaves the undo to the guard, once the machine is drained. */
  #canFollowOrders(): boolean {
    const { maintenance, state } = this.#options;
    const task = maintenance()?.task;
    if (task === undefined) return true;
    return !this.#isFailing && (task.type !== 'reboot' || state.findings.failedUnits !== null);
  }

  async #pass(): Promise<void> {
    const { machine, records, rollback, state } = this.#options;
    const isInvolved = (updates: PackageUpdates): number =>
      Number(
        updates.begun.includes(machine) ||
          unfinishedUndos(updates).some((undo) => undo.machine === machine),
      );
    // A machine that has changed its group is in two records. It finishes a begun update first.
    const [updates] = [...records.snapshot().records.values()]
      .filter(({ machines }) => machines.includes(machine))
      .sort((a, b) => isInvolved(b) - isInvolved(a) || b.frozenAt - a.frozenAt);
    const isUndoing = await rollback.follow(updates);
    const packages =
      updates === undefined
        ? null
        : await rollback.addTo(this.#withLastPlan(await this.#follow(updates, isUndoing)), updates);
    state.found({ packages });
    this.#isFailing = false;
    const isBusy =
      packages?.state === 'downloading' ||
      packages?.state === 'installing' ||
      (packages?.state === 'ready' && updates?.begun.includes(machine) === true);
    this.#loop.setResync(isBusy ? resyncMs.busy : resyncMs.idle);
  }

  /** Keeps the pending versions in the report during a download, so that they can be skipped. */
  #withLastPlan(report: PackageReport): PackageReport {
    const last = this.#options.state.findings.packages;
    const isPending = last?.state === 'ready' || last?.state === 'downloading';
    const keepsPlan = report.state === 'downloading' && isPending && last.upgrade === undefined;
    return keepsPlan ? { ...report, plan: last.plan } : report;
  }

  async #undoRefusal(updates: PackageUpdates): Promise<string | undefined> {
    const empty = { frozenAt: updates.frozenAt, state: 'ready', plan: [], keptBack: [] } as const;
    const { undo } = await this.#options.rollback.addTo(empty, updates);
    return undo === undefined ? 'the group has rollback=off' : undo.refusal;
  }

  /** Starts the step that is due, and returns the report. */
  async #follow(updates: PackageUpdates, isUndoing: boolean): Promise<PackageReport> {
    const { machine, manager, rollback, maintenance, log } = this.#options;
    const { frozenAt, install, pending, begun, canary } = updates;
    const watched = canary?.machine === machine ? Object.keys(canary.packages) : [];
    const report = await manager.report(frozenAt, watched);
    if (report === null) {
      const empty = { frozenAt, plan: [], keptBack: [] };
      if (isUndoing)
        return { ...empty, state: 'unavailable', error: 'it has to reboot after a rollback' };
      // A download after the others have finished theirs could get newer versions.
      if (pending !== undefined || install === undefined)
        return { ...empty, state: 'unavailable', error: 'it waits for the next download' };
      const undoRefusal = updates.upgrade && (await this.#undoRefusal(updates));
      await manager.freeze(frozenAt, install, { ...updates, undoRefusal });
      return (await manager.report(frozenAt, watched)) ?? { ...empty, state: 'downloading' };
    }
    const soakEndedAt = canary?.machine === machine ? canary.soak?.endedAt : undefined;
    if (soakEndedAt !== undefined) return { ...report, soakEndedAt };
    const task = maintenance()?.task;
    const isDrained = task?.type === 'reboot' && task.state === 'draining';
    if (report.state !== 'ready' || !begun.includes(machine) || !isDrained) return report;
    // An installation that was interrupted before dpkg began leaves no trace in apt's report.
    if (await rollback.hasGivenUp(frozenAt)) return report;
    log.info({ packages: report.plan.map(({ name }) => name) }, 'installing packages');
    await manager.install(frozenAt, await rollback.prepare(updates));
    return { ...report, state: 'installing' };
  }
}
