import { warnOnce } from '@muster/core/runtime/log';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import type { EtcdMaintenanceDecision } from '@muster/core/status/maintenance-turn';
import { QuotaAlarmRecovery } from './quota-alarm-recovery.ts';
import type { QuotaRecoveryOptions } from './quota-alarm-recovery.ts';
import { LocalEtcdMember } from './local-member.ts';
import type { LocalEtcdMemberOptions } from './local-member.ts';
import { EtcdTurnCoordinator } from './turns.ts';
import type { MaintenanceTurnOptions } from './turns.ts';

type MaintainerOptions = Omit<
  MaintenanceTurnOptions & QuotaRecoveryOptions & LocalEtcdMemberOptions,
  'local'
> & {
  /** False on a clone of a server, and on a server that the cluster has taken out. */
  readonly isOwnMember: () => Promise<boolean>;
  /** The interval between two passes, while maintenance is pending and while it is not. */
  readonly pauseMs: { readonly busy: number; readonly idle: number };
};

/** Maintains this server's etcd member. On the leader, it also decides whose turn is next. */
export class EtcdMaintainer {
  readonly #options: MaintainerOptions;
  readonly #local: LocalEtcdMember;
  readonly #turns: EtcdTurnCoordinator;
  readonly #full: QuotaAlarmRecovery;
  readonly #loop: ReconcileLoop;
  /** Whether an operator has allowed etcd to pause for a defragmentation during a quota alarm. */
  #isReliefConfirmed = false;
  #isLeading = false;

  constructor(options: MaintainerOptions) {
    const { clock, log, pauseMs } = options;
    const local = new LocalEtcdMember(options);
    this.#options = options;
    this.#local = local;
    this.#turns = new EtcdTurnCoordinator({ ...options, local });
    this.#full = new QuotaAlarmRecovery({ ...options, local });
    this.#loop = new ReconcileLoop({
      clock,
      pass: async (signal) =>
        this.#loop.setResync(pauseMs[(await this.#pass(signal)) ? 'busy' : 'idle']),
      resyncMs: pauseMs.idle,
      maxBackoffMs: pauseMs.idle,
      // Single failures are usual while a member restarts.
      onFailure: warnOnce(log, 'cannot maintain etcd', 10),
    });
  }

  run(signal: AbortSignal): Promise<void> {
    return this.#loop.run(signal);
  }

  leads(isLeading: boolean): void {
    this.#isLeading = isLeading;
  }

  /** Returns the running maintenance of etcd, or its blocker. */
  async plan(): Promise<EtcdMaintenanceDecision> {
    if ((await this.#local.status())?.hasQuotaAlarm !== true) return this.#turns.plan();
    const about = { machine: this.#options.machine, work: 'defragment' } as const;
    const { why } = this.#full;
    if (this.#isReliefConfirmed || why === null) return { type: 'busy', ...about };
    return { type: 'blocked', ...about, why: `etcd is full: ${why}` };
  }

  /** Starts the next maintenance for an operator, even if units with `OnPartition=stop` stop. */
  async confirm(): Promise<EtcdMaintenanceDecision> {
    if ((await this.#local.status())?.hasQuotaAlarm !== true) return this.#turns.give(true);
    this.#isReliefConfirmed = true;
    this.#loop.kick();
    return { type: 'give', machine: this.#options.machine, work: 'defragment' };
  }

  /** Returns whether the next pass should come soon. */
  async #pass(signal: AbortSignal): Promise<boolean> {
    const { admin, endpoint, isOwnMember, report } = this.#options;
    if (!(await isOwnMember())) return false;
    // Roll back unconfirmed settings first, because they may be what keeps etcd from starting.
    await this.#local.undoTrial();
    const status = await admin.maintenance.sharedStatus(endpoint).catch(() => null);
    if (status?.hasQuotaAlarm === true) {
      const isConfirmed = this.#isReliefConfirmed;
      const why = await this.#full.relieve(isConfirmed, signal);
      if (why !== null && isConfirmed) this.#isReliefConfirmed = false;
      const due = { work: 'defragment', isForAlarm: true } as const;
      report(why === null ? undefined : { ...due, problem: `etcd is full: ${why}` });
      return true;
    }
    if (status !== null) this.#full.reset();
    this.#isReliefConfirmed = false;
    const { lastRead } = admin.roster;
    const isUnchanged = status?.leader != null && status.revision === lastRead?.revision;
    const roster = isUnchanged ? lastRead : await admin.roster.read();
    const isBusy = await this.#turns.use(status, roster, signal);
    const isAnyDue = roster.health.values().some(({ due }) => due !== undefined);
    if (!this.#isLeading || (!isAnyDue && roster.turn === undefined)) return isBusy;
    const { type } = await this.#turns.give(false);
    return isBusy || type === 'give' || type === 'busy';
  }
}
