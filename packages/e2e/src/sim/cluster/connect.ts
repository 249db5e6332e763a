import type { Clock, Log } from '@muster/core';
import { FailoverStore } from '@muster/registry';
import type { Store } from '@muster/registry';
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
  const all = (ordered.length === 0 ? [directRoute] : ordered).map((route) =>
    linkTo({ ...options, route }),
  );
  const own = all.find(({ endpoint }) => endpoint === machine);
  return new FailoverStore({ all, own, clock: ownClock, log, probeKey: '/muster/cluster' });
}
