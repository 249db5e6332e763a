import type { ApiClient } from '@muster/client/client';
import { fetchMetrics } from './prometheus.ts';
import type { MachineIdentity, Probed } from './lab.ts';

/** A machine that is expected to take part in the cluster. */
export interface Member extends MachineIdentity {
  /** null: the machine is a worker, which serves only its metrics. */
  readonly api: ApiClient | null;
}

/**
 * Checks once whether the cluster is settled, see `Cluster.settled`. The records in etcd alone do
 * not tell this, because those of a killed musterd stay until its lease ends.
 * @returns the number of the machine that leads
 * @throws if a musterd, or etcd behind it, does not answer
 */
export async function probeSettled(members: readonly Member[]): Promise<Probed<number>> {
  let leader: Member | undefined;
  for (const member of members) {
    const metrics = await fetchMetrics(member.socket);
    if (!metrics.get('muster_registry_contact_seconds')) return notYet(member, 'lacks etcd');
    if (!metrics.get('muster_machine_registered')) return notYet(member, 'is not registered');
    if (metrics.get('muster_scheduler_leading') === 1) leader = member;
  }
  if (leader === undefined) return { done: false, saw: 'no musterd leads' };

  let newest = 0;
  // The leader comes first, so that the others have to be at least as current as it was.
  for (const member of [leader, ...members.filter((each) => each !== leader)]) {
    const { api } = member;
    if (api === null) continue;
    // Lists come from musterd's copy of the cluster, but a single unit is read from etcd.
    await api.unit('no-such-unit.service');
    const present = idsOf((await api.machines()).filter(({ awaySince }) => awaySince === null));
    if (present !== idsOf(members)) return notYet(member, `lists the machines ${present}`);
    const { revision, leader: known } = await api.cluster();
    if (known?.machine !== leader.id) return notYet(member, `has the leader ${known?.machine}`);
    newest ||= revision;
    if (revision < newest) return notYet(member, `is at revision ${revision} of ${newest}`);
  }
  return { done: true, value: leader.machine };
}

function notYet({ machine }: Member, what: string): Probed<never> {
  return { done: false, saw: `machine ${machine} ${what}` };
}

function idsOf(machines: readonly { readonly id: string }[]): string {
  return machines
    .map(({ id }) => id)
    .sort()
    .join(', ');
}
