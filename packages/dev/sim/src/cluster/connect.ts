import type { EtcdMember } from '@muster/core/model/update';
import type { Clock } from '@muster/core/runtime/clock';
import type { Log } from '@muster/core/runtime/log';
import { FailoverStore } from '@muster/registry/store/failover-store';
import type { MemberConnection } from '@muster/registry/store/member-choice';
import type { Store } from '@muster/registry/store/store';
import type { SimEtcd } from './etcd.ts';
import { linkTo } from './link.ts';
import type { LinkOptions } from './link.ts';
import { directRoute, MemberRoute } from './route.ts';
import type { Random } from '../random.ts';

interface ConnectOptions extends Omit<LinkOptions, 'route'> {
  readonly etcd: SimEtcd;
  readonly random: Random;
  /** The clock as the process sees it. */
  readonly ownClock: Clock;
  readonly log: Log;
}

/** Connects a process to all members of etcd as `EtcdStore` does, with the real choice among them. */
export function connect(options: ConnectOptions): Store {
  const { machine, etcd, clock, random, ownClock, log } = options;
  const routes = etcd.members.map(
    (member) => new MemberRoute({ machine, member, etcd, clock, random }),
  );
  const first = random.below(routes.length);
  const ordered = [...routes.slice(first), ...routes.slice(0, first)];
  const store = withElections(options.store, etcd);
  const all = (ordered.length === 0 ? [directRoute] : ordered).map((route) =>
    linkTo({ ...options, store, route }),
  );
  const own = all.find(({ endpoint }) => endpoint === machine);
  const failover = new FailoverStore({
    all,
    own,
    clock: ownClock,
    log,
    probeKey: '/muster/cluster',
  });
  const probe = (key: string): Promise<EtcdMember[]> =>
    Promise.all(all.map((one) => ask(one, key)));
  return Object.assign(failover, { members: { probe, locate: () => Promise.resolve([]) } });
}

async function ask(member: MemberConnection, key: string): Promise<EtcdMember> {
  const answers = await member.txn({ success: [{ type: 'get', range: { key, end: null } }] }).then(
    () => true,
    () => false,
  );
  return { id: member.endpoint, name: member.endpoint, isLearner: false, answers };
}

/** Adds the raft term to the answers about leases, and tells etcd's leader of them. */
function withElections(store: Store, etcd: SimEtcd): Store {
  const noted = <T extends { readonly ttlSeconds: number }>(lease: string, answer: T): T => {
    etcd.renewed(lease, answer.ttlSeconds * 1000);
    return { ...answer, raftTerm: etcd.term };
  };
  return {
    ...store,
    grantLease: (ttl) => store.grantLease(ttl).then((grant) => noted(grant.lease, grant)),
    renewLease: (lease, ms) => store.renewLease(lease, ms).then((answer) => noted(lease, answer)),
  };
}
