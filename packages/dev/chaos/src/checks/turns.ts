import type { Evidence } from '../evidence.ts';
import { machinesOf } from '../faults/fault.ts';
import type { PastFault, Span } from '../faults/fault.ts';

/** A restart of a member of etcd by muster, from systemd's stop until it answered with a leader. */
export interface Turn extends Span {
  readonly member: number;
}

/** Returns the stops of etcd in the servers' journals that neither a fault nor the operator explains. */
export function turnsOf({ journal, answers, faults, rounds }: Evidence): readonly Turn[] {
  return journal.flatMap(({ what, machine: member, at: from }) => {
    if (what !== 'etcd-stops' || from < (rounds[0]?.from ?? Infinity)) return [];
    if (faults.some((past) => past.from <= from && from <= past.until && stopsEtcd(past, member)))
      return [];
    const started = journal.find(
      (each) => each.what === 'etcd-started' && each.machine === member && each.at >= from,
    );
    const back = answers.find(
      (each) => each.member === member && each.at >= (started?.at ?? Infinity),
    );
    return { member, from, until: back?.at ?? Infinity };
  });
}

function stopsEtcd({ fault }: PastFault, member: number): boolean {
  if (fault.kind === 'replace-server') return fault.server === member;
  if (fault.kind === 'etcd-kill') return fault.member === member;
  if (['poweroff', 'reboot', 'soft-reboot'].includes(fault.kind))
    return machinesOf(fault).includes(member);
  const ofSeveral = ['restore', 'recover', 'etcd-leader-kill', 'etcd-no-quorum', 'etcd-away'];
  return ofSeveral.includes(fault.kind);
}
