import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Machine } from '@muster/core/model/machine';
import type { PortClaim } from '@muster/core/options/ports';
import { firewallPortsOf } from '@muster/core/options/public-ports';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import type { FirewallBody } from '@muster/protocol/bodies';

export function renderFirewall(snapshot: ClusterSnapshot): FirewallBody {
  const { revision, firewall, units, files, machines } = snapshot;
  const placeable = [...units.values()].filter(({ name }) => !name.includes('@.'));
  const families = [...Map.groupBy(placeable, ({ name }) => templateOrName(name))];
  const rows = families.map(([unit, members]) => {
    const all = members.map(({ name, hash }) => firewallPortsOf(name, files.get(hash)));
    const closed = all.flatMap((each) => [
      each.hasAutoPort ? 'auto' : [],
      each.closed.map(portWord),
    ]);
    const open = all.flatMap((each) => [...each.open.map(portWord), ...each.unknown]);
    return { unit, closed: [...new Set(closed.flat())], open: [...new Set(open)] };
  });
  return {
    revision,
    isOn: firewall?.isOn ?? null,
    allow: firewall?.allow ?? [],
    closesEtcd: firewall?.closesEtcd ?? null,
    origin: firewall?.origin ?? null,
    units: rows
      .filter(({ closed, open }) => closed.length + open.length > 0)
      .sort((a, b) => (a.unit < b.unit ? -1 : 1)),
    machines: [...machines.values()].map((machine) => ({
      id: machine.id,
      hostname: machine.hostname,
      hasFirewall: machine.hasFirewall === true,
      ...(machine.closesEtcd !== undefined && { closesEtcd: machine.closesEtcd }),
      problem: whyFirewallIsOpen(machine),
    })),
  };
}

export function portWord({ port, protocol }: PortClaim): string {
  return protocol === 'tcp' ? `${port}` : `${port}/${protocol}`;
}

/** Returns why a machine cannot follow `cluster set firewall=`, or null if nothing is known. */
export function whyFirewallIsOpen({ addresses, firewallProblem }: Machine): string | null {
  const unable = 'its musterd has not been set up by init or join';
  return addresses === undefined ? unable : (firewallProblem ?? null);
}
