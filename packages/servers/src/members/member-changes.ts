import { isDeepStrictEqual } from 'node:util';
import { serverInMaintenance } from '@muster/core/recovery/server-health';
import type { Roster, Server } from '@muster/registry/members/roster';
import type { MemberContext } from './member-context.ts';
import { findEtcdMember, planMemberChange, resetStaleServerReadiness } from './plan-members.ts';
import type { ObservedMember } from './plan-members.ts';
import {
  blockedWriteTimeoutMs,
  killStreamsTo,
  paddingBytes,
  readStalledPeerStreams,
  untilNoWriteIsBlocked,
} from './stalled-streams.ts';

export interface MemberReconcilerOptions extends MemberContext {
  readonly isLeading: () => boolean;
}

const startTimeoutMs = 10 * 60_000;

/** Matches the errors with which etcd refuses a change that it will accept some seconds later. */
const tooEarly = /unhealthy cluster|in sync with leader|not enough started members/;

/**
 * Runs on the leader, and adds, promotes and removes etcd members. Each step is decided from etcd's
 * current state, so any leader can continue. If two act at once, etcd refuses the second change.
 */
export class EtcdMemberReconciler {
  readonly #options: MemberReconcilerOptions;
  /** When this process first saw each member, by id. */
  readonly #firstSeen = new Map<string, number>();
  #hasAskedWhoIsReady = false;

  constructor(options: MemberReconcilerOptions) {
    this.#options = options;
  }

  /** Makes at most one change. Returns true if nothing is left to do. */
  async step(before: Roster, signal: AbortSignal): Promise<boolean> {
    const { admin, log, isLeading } = this.#options;
    const { members, roster: store } = admin;
    const seen = await this.#observe(before);
    const roster = await store.read();
    // Start over if the list of servers has changed while the members were read.
    if (roster.modRevision !== before.modRevision) return false;
    if (!this.#hasAskedWhoIsReady) {
      const servers = resetStaleServerReadiness(roster.servers, seen);
      if (servers !== roster.servers && !(await store.writeServers(roster, servers))) return false;
      this.#hasAskedWhoIsReady = true;
      if (servers !== roster.servers) return false;
    }
    const step = planMemberChange(roster, seen);
    if (step.type === 'publish') await store.writeServers(roster, step.servers);
    if (!('peerUrl' in step)) return step.type === 'rest';
    if (step.type === 'remove' && seen.some(({ id, answers }) => id === step.id && !answers)) {
      const goingDown = await this.#goingDown(roster);
      await this.#untilRemovalCannotBlock(step.peerUrl, seen, signal);
      // The wait may have taken half a minute, so check that the plan is still valid.
      const now = await store.read();
      if (signal.aborted || !isLeading() || now.modRevision !== roster.modRevision) return false;
      if (!isDeepStrictEqual(await this.#goingDown(now), goingDown)) return false;
    }
    try {
      if (step.type === 'add') await members.addLearner(step.peerUrl);
      else await members[step.type](step.id);
      log.info({ change: step.type, member: step.peerUrl }, 'changed the members of etcd');
    } catch (error) {
      if (!tooEarly.test(String(error))) throw error;
    }
    return false;
  }

  /**
   * Waits until removing a dead member cannot stall etcd. Only the leader's connections fill up,
   * and this machine can see only those of its own member, so it first moves the leadership here.
   */
  async #untilRemovalCannotBlock(
    peerUrl: string,
    seen: readonly ObservedMember[],
    signal: AbortSignal,
  ): Promise<void> {
    if ((await readStalledPeerStreams()).size === 0) return;
    const { admin, membership, clock, log } = this.#options;
    const own = findEtcdMember({ address: membership.address ?? '' }, seen);
    if (own?.clientUrl == null || !own.answers) return;
    const status = await admin.maintenance.status(own.clientUrl);
    const voters = seen.filter((each) => !each.isLearner && each.answers && each.goesDown !== true);
    const leader = seen.find(({ id }) => id === status.leader);
    // If the local member cannot lead, any new leader helps, because its buffers are nearly empty.
    const newLeader = voters.includes(own) ? own : voters.find((each) => each !== leader);
    if (leader?.clientUrl != null && newLeader !== undefined && newLeader !== leader) {
      await admin.maintenance
        .resign(leader.clientUrl, newLeader.id)
        .catch((err: unknown) =>
          log.warn({ err }, 'cannot change the leader of etcd before a removal'),
        );
      await clock.sleep(blockedWriteTimeoutMs, signal);
    }
    await killStreamsTo(peerUrl, signal);
    // Padding would block the streams of another leader, which this machine cannot watch.
    const leads = (await admin.maintenance.status(own.clientUrl)).leader === own.id;
    const write = (): Promise<void> => admin.roster.writePadding(leads ? paddingBytes : 0);
    await untilNoWriteIsBlocked({ read: readStalledPeerStreams, write }, clock, signal);
  }

  async #goingDown({ servers, turn }: Roster): Promise<Server[]> {
    const { machines, maintenance } = (await this.#options.registry.units.cluster()).snapshot();
    return servers.filter(
      ({ machine }) =>
        machine === serverInMaintenance(turn) ||
        machines.get(machine)?.isShuttingDown === true ||
        maintenance.get(machine)?.task?.state === 'rebooting',
    );
  }

  async #observe(roster: Roster): Promise<ObservedMember[]> {
    const goingDown = await this.#goingDown(roster);
    const { members } = this.#options.admin;
    const now = this.#options.clock.monotonic();
    return Promise.all(
      (await members.list()).map(async (member) => {
        const since = this.#firstSeen.getOrInsertComputed(member.id, () => now);
        const isOverdue = member.clientUrl === null && now - since > startTimeoutMs;
        const goesDown = goingDown.some((server) => findEtcdMember(server, [member]) !== undefined);
        return { ...member, isOverdue, goesDown, answers: await members.answers(member) };
      }),
    );
  }
}
