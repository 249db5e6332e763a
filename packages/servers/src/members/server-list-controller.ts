import { warnOnce } from '@muster/core/runtime/log';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import type { Roster } from '@muster/registry/members/roster';
import { isPermissionDenied } from '@muster/registry/store/store';
import type { Watch } from '@muster/registry/store/store';
import { processLeaveRequests } from './departures.ts';
import { EtcdMemberReconciler } from './member-changes.ts';
import type { MemberReconcilerOptions } from './member-changes.ts';
import { reconcileOwnEtcdMember } from './own-member.ts';
import { etcdEndpointAddresses, findEtcdMember } from './plan-members.ts';
import { WorkerPermissionUpdater } from './worker-permissions.ts';

interface ServerListOptions extends MemberReconcilerOptions {
  /** Is called whenever etcd denies this machine access, or the machine is being removed. */
  readonly onDenied: () => void;
  /** Is called with the addresses of the etcd servers that this machine has to use. */
  readonly onServers: (addresses: readonly string[]) => Promise<void>;
}

/** Poll intervals. etcd has no watch for changes of its members, so unfinished work is polled. */
const pauseMs = { busy: 250, stuck: 3000, idle: 30_000 };
const busyPasses = 120;

/**
 * Watches the roster, which is the list of servers in etcd. From it every machine learns etcd's
 * endpoints, a server whether to start its own etcd, and the leader which members to add or remove.
 */
export class RosterWatcher {
  readonly #options: ServerListOptions;
  readonly #loop: ReconcileLoop;
  readonly #changes: EtcdMemberReconciler;
  readonly #workerRoles: WorkerPermissionUpdater;
  #watch: Watch | null = null;
  #unfinishedPasses = 0;
  #followedRevision = 0;
  #servers: readonly string[] | null = null;

  constructor(options: ServerListOptions) {
    const { clock, log } = options;
    this.#options = options;
    this.#changes = new EtcdMemberReconciler(options);
    this.#workerRoles = new WorkerPermissionUpdater(options);
    this.#loop = new ReconcileLoop({
      clock,
      pass: (signal) => this.#pass(signal),
      resyncMs: pauseMs.idle,
      restMs: () => 100,
      maxBackoffMs: pauseMs.stuck,
      // Single failures are usual while members change.
      onFailure: warnOnce(log, 'cannot follow the list of servers', 5),
    });
  }

  /** The ids of the servers that are not being removed. Null until the list has been read. */
  get servers(): readonly string[] | null {
    return this.#servers;
  }

  kick(): void {
    this.#loop.kick();
  }

  async run(signal: AbortSignal): Promise<void> {
    await this.#loop.run(signal);
    this.#watch?.close();
  }

  async #pass(signal: AbortSignal): Promise<void> {
    const { admin, registry, membership } = this.#options;
    const roster = await admin.roster.read().catch((error: unknown) => {
      if (isPermissionDenied(error)) this.#options.onDenied();
      throw error;
    });
    if (signal.aborted) return;
    this.#watch?.close();
    this.#watch = admin.roster.watch(roster.revision, () => this.kick());
    // Verify the store's identity first: the list may come from a restore that nobody has noticed.
    const mayAct = membership.role === 'server' || roster.modRevision !== this.#followedRevision;
    if (mayAct && registry.revision() !== null) await registry.identity.verify();
    const isTrusted = registry.revision() !== null;
    if (isTrusted) {
      const ids = roster.servers.map(({ machine }) => machine);
      this.#servers = ids.filter((id) => roster.departures.get(id) !== 'remove');
    }
    const isFinished = isTrusted && (await this.#act(roster, signal));
    this.#unfinishedPasses = isFinished ? 0 : this.#unfinishedPasses + 1;
    const pace = this.#unfinishedPasses > busyPasses ? 'stuck' : 'busy';
    this.#loop.setResync(pauseMs[isFinished ? 'idle' : pace]);
  }

  async #followServers({ servers, modRevision }: Roster): Promise<void> {
    if (modRevision === this.#followedRevision) return;
    const { admin, onServers } = this.#options;
    const members = await admin.members.list();
    // After a restore, the list names servers that are no members any more.
    const addresses = etcdEndpointAddresses(
      servers.filter((each) => findEtcdMember(each, members) !== undefined),
    );
    if (addresses.length > 0) await onServers(addresses.toSorted());
    this.#followedRevision = modRevision;
  }

  /** @returns whether nothing is left to do */
  async #act(roster: Roster, signal: AbortSignal): Promise<boolean> {
    const { membership, isLeading } = this.#options;
    const { role, machine } = membership;
    const isManaged = membership.etcd === null;
    await this.#followServers(roster);
    if (roster.departures.get(machine) === 'remove') {
      this.#options.onDenied();
      return true;
    }
    if (role === 'worker') return true;
    const isMember = !isManaged || (await reconcileOwnEtcdMember(this.#options, roster));
    if (!isLeading()) return isMember;
    const areMembersRight = !isManaged || (await this.#changes.step(roster, signal));
    // A step can take so long that another leader has processed these departures meanwhile.
    if (!isLeading()) return false;
    await processLeaveRequests({ ...this.#options, signal }, roster);
    if (isManaged) await this.#workerRoles.update();
    const isNoneWaiting = roster.departures.values().every((step) => step === 'stop');
    return isMember && areMembersRight && isNoneWaiting;
  }
}
