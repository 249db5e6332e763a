import type { ClusterSnapshot, ClusterView } from '@muster/core/interfaces/cluster-view';
import type { DueEtcdMaintenance, EtcdMaintenanceLock } from '@muster/core/recovery/server-health';
import type { ServerSurvey } from '@muster/core/recovery/servers';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { evaluateMaintenanceTurn, planEtcdMaintenance } from '@muster/core/status/maintenance-turn';
import type {
  EtcdMaintenanceDecision,
  EtcdMaintenanceInput,
} from '@muster/core/status/maintenance-turn';
import type { EtcdAdmin } from '@muster/registry/members/etcd-admin';
import type { MemberStatus } from '@muster/registry/members/etcd-maintenance';
import type { Roster } from '@muster/registry/members/roster';
import type { LocalEtcdMember } from './local-member.ts';

const catchUpMs = 2000;

export interface MaintenanceTurnOptions extends ClockAndLog {
  readonly machine: string;
  /** The client URL of this server's member. */
  readonly endpoint: string;
  readonly admin: EtcdAdmin;
  readonly view: () => Promise<Pick<ClusterView, 'snapshot' | 'atLeast'>>;
  readonly survey: () => Promise<ServerSurvey>;
  readonly local: LocalEtcdMember;
  /** Publishes the pending maintenance in this server's health report. */
  readonly report: (due: DueEtcdMaintenance | undefined) => void;
  /** How long a server keeps its turn after the work, so that clients and reports catch up. */
  readonly settleMs: number;
}

interface Observation extends EtcdMaintenanceInput {
  readonly snapshot: ClusterSnapshot;
  readonly roster: Roster;
}

/** Grants one server at a time the turn to maintain its etcd, and works in this server's turn. */
export class EtcdTurnCoordinator {
  readonly #options: MaintenanceTurnOptions;
  /** The result of the last turn. It is kept in memory because etcd may be down afterwards. */
  #outcome: { readonly of: number; readonly problem: string | null } | null = null;

  constructor(options: MaintenanceTurnOptions) {
    this.#options = options;
  }

  /** Returns which server would get the next maintenance turn, or the blocker. Writes nothing. */
  async plan(): Promise<EtcdMaintenanceDecision> {
    return planEtcdMaintenance(await this.#observe(), false);
  }

  /**
   * Grants the next turn, or ends the turn of a server that is gone. The leader calls this, and so
   * does any server that an operator asks. Of two concurrent calls, only one grants a turn.
   */
  async give(isConfirmed: boolean): Promise<EtcdMaintenanceDecision> {
    const { admin, log } = this.#options;
    const observed = await this.#observe();
    const { snapshot, roster } = observed;
    const plan = planEtcdMaintenance(observed, isConfirmed);
    if (plan.type === 'end' && snapshot.serverTurn !== null)
      await admin.turns.end(snapshot.serverTurn);
    if (plan.type !== 'give') return plan;
    const { machine, work } = plan;
    if (!(await admin.turns.give({ machine, work, isConfirmed }, snapshot, roster)))
      return { type: 'blocked', machine, work, why: 'the cluster has just changed' };
    log.info({ machine, work }, 'a server has the turn to maintain its etcd');
    return plan;
  }

  /** Reports pending maintenance, and does it in this server's turn. True means to poll soon. */
  async use(status: MemberStatus | null, roster: Roster, signal: AbortSignal): Promise<boolean> {
    const { machine, admin, local, report } = this.#options;
    const due = status === null ? undefined : await local.due(status, roster);
    const turn = roster.turn?.machine === machine ? roster.turn : null;
    if (turn === null) {
      report(due);
      return due !== undefined && due.problem === undefined;
    }
    if (turn.problem !== undefined) {
      // End a failed turn if the member has been fixed since, for example by a reboot.
      if (status?.leader != null && due === undefined) await admin.turns.end(turn);
      else report({ work: turn.work, problem: turn.problem });
      return true;
    }
    if (this.#outcome?.of !== turn.modRevision)
      this.#outcome = { of: turn.modRevision, problem: await this.#work(turn, roster, signal) };
    const { problem } = this.#outcome;
    if (problem === null) await admin.turns.end(turn);
    else {
      report({ work: turn.work, problem });
      this.#options.log.error({ work: turn.work, problem }, 'the maintenance of etcd has failed');
      await admin.turns.fail(turn, problem);
    }
    return true;
  }

  /** Does the maintenance. Returns an error message, or null if it succeeded or was skipped. */
  async #work(
    turn: EtcdMaintenanceLock,
    roster: Roster,
    signal: AbortSignal,
  ): Promise<string | null> {
    const { local, clock, log, report, settleMs } = this.#options;
    const { work, isConfirmed, modRevision } = turn;
    // An earlier musterd may have begun the work, so wait until the member is back.
    const silence = await local.untilBack(signal);
    const status = await local.status();
    if (silence !== null || status === null) return silence;
    const due = await local.due(status, roster, true);
    report(due);
    if (due?.work !== work || due.problem !== undefined) return null;
    // Check the turn again, because it may be stale if this musterd was stopped meanwhile.
    const observed = await this.#observe(modRevision);
    if (observed.snapshot.serverTurn?.modRevision !== modRevision) return null;
    if (evaluateMaintenanceTurn(observed, turn, isConfirmed).type !== 'give') return null;
    if (!(await this.#resign(observed))) return null;
    signal.throwIfAborted();
    log.info({ work }, 'maintaining the etcd of this server');
    const problem = await (work === 'restart'
      ? local.restart(roster, signal)
      : local.defragment(status, signal));
    const after = await local.status();
    if (problem !== null || after === null) return problem ?? 'etcd has stopped answering again';
    const left = await local.due(after, roster, true);
    // If the same work is still due, fail the turn, or the member would be taken down repeatedly.
    if (left?.work === work)
      return 'it has had no effect; "systemctl cat muster-etcd" may differ from the unit of this version';
    report(left);
    const { version, databaseBytes } = after;
    log.info({ work, version, databaseBytes }, 'the etcd of this server is maintained');
    await clock.sleep(settleMs, signal);
    return null;
  }

  async #resign({ servers }: Observation): Promise<boolean> {
    const { machine, admin, endpoint, log } = this.#options;
    const newLeader = servers.find(
      (each) => each.machine !== machine && each.member?.isLearner === false,
    )?.member?.id;
    if (newLeader == null) return true;
    try {
      await admin.maintenance.resign(endpoint, BigInt(`0x${newLeader}`).toString());
      return true;
    } catch (err) {
      log.warn({ err }, 'etcd cannot change its leader, so its maintenance is put off');
      return false;
    }
  }

  async #observe(atLeast = 0): Promise<Observation> {
    const { admin, survey, view } = this.#options;
    const roster = await admin.roster.read();
    const { servers } = await survey();
    if (!roster.servers.every(({ machine }) => servers.some((seen) => seen.machine === machine)))
      throw new StoreUnavailableError('the list of servers has just changed');
    const snapshot = await (await view()).atLeast(atLeast, catchUpMs);
    return { snapshot, roster, servers, leaving: roster.departures };
  }
}
