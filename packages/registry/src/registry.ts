import { setMaxListeners } from 'node:events';
import type { AccessRegistry } from '@muster/core/interfaces/access';
import type { AgentRegistry } from '@muster/core/interfaces/agent-registry';
import type { ChangeTracker } from '@muster/core/interfaces/cluster-view';
import type { BundleCopyRegistry } from '@muster/core/interfaces/copy-registry';
import type { EtcdMemberProber } from '@muster/core/interfaces/etcd-members';
import type { LeaderCampaign, StoreConnectivity } from '@muster/core/interfaces/leadership';
import type { LeaseAgeReader } from '@muster/core/interfaces/machine-leases';
import type { ProxyRegistry } from '@muster/core/interfaces/proxy-registry';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import type { Leader } from '@muster/core/model/cluster';
import type { Maintenance } from '@muster/core/model/maintenance';
import type { Revision } from '@muster/core/model/unit';
import type { Unsubscribe } from '@muster/core/runtime/clock';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { EtcdAccessRegistry } from './access-registry.ts';
import { EtcdAgentRegistry } from './agent-registry.ts';
import { EtcdBundleCopyRegistry } from './features/copy-registry.ts';
import { watchSharedRecords } from './view/shared-records-view.ts';
import type { SharedRecords } from './view/shared-records-view.ts';
import { EtcdProxyRegistry } from './features/proxy-registry.ts';
import { reportRelease } from './features/upgrade-registry.ts';
import { readLeader, LeaderElector } from './leader/campaign.ts';
import type { LeaderCandidate } from './leader/campaign.ts';
import { EtcdStore } from './etcd/etcd-store.ts';
import type { EtcdOptions } from './etcd/etcd-store.ts';
import { SharedClusterView } from './view/cluster-view.ts';
import {
  ConnectivityTracker,
  leaseElectionGraceMs,
  trackConnectivity,
} from './store/connectivity.ts';
import { StoreIdentityCheck } from './view/store-identity.ts';
import type { StoreTrustOptions } from './view/store-identity.ts';
import { EtcdHistoryReader } from './history/history.ts';
import { createKeyBuilder } from './records/keys.ts';
import { readLeaseTimesLeft } from './presence/machine-leases.ts';
import type { Store, EtcdMemberDirectory } from './store/store.ts';
import { storeWithMetrics } from './store/observed-store.ts';
import type { StoreMetricsObserver } from './store/observed-store.ts';
import { PresenceHeartbeat } from './presence/presence.ts';
import { storeWithLeaseRetries } from './store/renewal-retries.ts';
import { EtcdUnitRegistry } from './unit-registry.ts';

/** One machine's access to the data of the cluster. */
export interface Registry extends SharedRecords {
  /** Watches the assignments and settings of this machine as soon as the registry is open. */
  readonly agent: AgentRegistry;
  readonly units: UnitRegistry;
  readonly access: AccessRegistry;
  readonly copies: BundleCopyRegistry;
  readonly proxy: ProxyRegistry;
  readonly contact: StoreConnectivity;
  readonly leases: LeaseAgeReader;
  readonly presence: PresenceHeartbeat;
  readonly members: EtcdMemberProber &
    Pick<EtcdMemberDirectory, 'locate'> & {
      /** The host of the etcd member that gets the calls. Null if the store has no members. */
      readonly hostInUse: () => string | null;
    };
  /**
   * Returns this machine's maintenance record, or null if there is none. `agent.onChange` reports
   * its changes, and it throws when `agent.snapshot` does.
   */
  maintenance(): Maintenance | null;
  /** Tracks the changes of `units.cluster()` until `close`. It loads no records by itself. */
  trackChanges(): ChangeTracker;
  campaign(candidate: LeaderCandidate): LeaderCampaign;
  /** Reads the leader directly from etcd. Null if there is none, or its record does not parse. */
  leader(): Promise<Leader | null>;
  /** Stores this machine's release for some seconds, unless the cluster's upgrade is finished. */
  reportRelease(version: string): Promise<void>;
  /** The highest revision that was seen. Null if the store is not trusted, or was not read yet. */
  revision(): Revision | null;
  /** False if etcd does not hold this machine's cluster. musterd then changes nothing. */
  isTrusted(): boolean;
  readonly identity: Pick<StoreIdentityCheck, 'known' | 'verify'> & {
    /** Calls the listener after each response that needs a quorum, even from an untrusted store. */
    onAnswer(listener: (revision: Revision) => void): Unsubscribe;
  };
  /**
   * Ends watches, renewals and leadership. It does not revoke leases: for a graceful stop, call
   * `PresenceHeartbeat.park` and `Leadership.resign` first.
   */
  close(): Promise<void>;
}

interface RegistryOptions extends StoreTrustOptions, ClockAndLog {
  /** The prefix of all keys, such as `/muster`. */
  readonly prefix: string;
  readonly machineId: string;
  /** The TTL of machine leases. If absent, any unanswered renewal counts as an outage. */
  readonly machineTtlMs?: number;
  readonly observer?: StoreMetricsObserver;
  /** When etcd last answered an earlier process, in ms since the epoch. It dates last known records. */
  readonly answeredBefore?: number | null;
}

/**
 * Returns without waiting for etcd, which may not be reachable yet.
 * @throws {InvalidInputError} The prefix is not valid.
 */
export function openRegistry(options: RegistryOptions & EtcdOptions): Registry {
  return openRegistryOn(new EtcdStore(options), options);
}

/** Like `openRegistry`, on any store. */
export function openRegistryOn(bare: Store, options: RegistryOptions): Registry {
  const { clock, log, machineId, observer, answeredBefore, machineTtlMs = 0 } = options;
  const keys = createKeyBuilder(options.prefix);
  const graceMs = leaseElectionGraceMs(machineTtlMs);
  const contact = new ConnectivityTracker(clock, observer?.contact, graceMs);
  const closing = new AbortController();
  // Each reader of the history adds a listener to this signal.
  setMaxListeners(0, closing.signal);
  const seen = observer === undefined ? bare : storeWithMetrics(observer, bare);
  // The leader's lease is always urgent: it is short, and there is only one in the cluster.
  const isUrgent = (lease: string): boolean => presence.isUrgent || lease !== presence.session();
  const retrying = storeWithLeaseRetries(clock, seen, closing.signal, isUrgent);
  const store = trackConnectivity(contact, retrying);
  const interruptions = (): number => contact.interruptions;
  const identity = new StoreIdentityCheck({ ...options, store, keys, interruptions });
  const common = { store, identity, keys, contact, clock, log };
  const probe: EtcdMemberProber['probe'] = async () =>
    (await bare.members?.probe(keys.cluster)) ?? [];
  const { fullRead: onRead, leaseRenewal: onRenewal } = observer ?? {};
  const presence = new PresenceHeartbeat({ ...common, machineId, probeMembers: probe, onRenewal });
  const agent = new EtcdAgentRegistry({ ...common, machineId, presence, onRead });
  const nearestMembers = () => bare.nearestMembers?.() ?? [];
  const view = new SharedClusterView({ ...common, onRead, nearestMembers, answeredBefore });
  // The history uses the store without the connectivity tracker. Its readers must not affect
  // whether this machine counts as connected.
  const history = new EtcdHistoryReader({ ...common, store: seen, closing: closing.signal });
  const access = new EtcdAccessRegistry(common);
  const discovery = watchSharedRecords(common);
  // These bypass the tracker too: etcd refuses a worker's keys until the leader grants them.
  const own = { ...common, store: seen, machineId, presence, watched: discovery.records };
  agent.start();
  return {
    access,
    agent,
    ...discovery.records,
    copies: new EtcdBundleCopyRegistry(own),
    proxy: new EtcdProxyRegistry(own),
    units: new EtcdUnitRegistry({ ...common, view, history }),
    contact,
    leases: { ages: (machines) => readLeaseTimesLeft(store, keys, machines) },
    presence,
    members: {
      probe,
      hostInUse: () => bare.members?.hostInUse?.() ?? null,
      locate: async () => (await bare.members?.locate()) ?? [],
    },
    maintenance: () => agent.maintenance(),
    trackChanges: () => view.trackChanges(),
    campaign: (candidate) => new LeaderElector({ ...common, candidate, closing: closing.signal }),
    leader: () => readLeader(seen, keys),
    reportRelease: (version) => reportRelease(own, version),
    revision: () => identity.revision(),
    isTrusted: () => identity.isTrusted(),
    identity: {
      known: () => identity.known(),
      verify: () => identity.verify(),
      onAnswer: (listener) => contact.onRevision(listener),
    },
    close: async () => {
      closing.abort();
      await Promise.all([presence, agent, view, access, discovery].map((part) => part.close()));
      await identity.close();
      await bare.close();
    },
  };
}
