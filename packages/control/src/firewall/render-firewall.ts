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
    const closed = all.flatMap((each) => [each.hasAutoPort ? 'auto' : [], each.closed.map(word)]);
    const open = all.flatMap((each) => [...each.open.map(word), ...each.unknown]);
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

function word({ port, protocol }: PortClaim): string {
  return protocol === 'tcp' ? `${port}` : `${port}/${protocol}`;
}

/** Returns a function that warns of a unit's ports that outsiders reach, although nobody chose so. */
export function openPortWarner({ firewall }: ClusterSnapshot) {
  return (unit: string, text: string | undefined): string[] => {
    if (firewall?.isOn !== true) return [];
    const { unknown } = firewallPortsOf(unit, text);
    return unknown.map(
      (line) => `the firewall leaves ${line} open: name the machine's port, as in 8080:80`,
    );
  };
}

/** Returns why a machine cannot follow `cluster set firewall=`, or null if nothing is known. */
export function whyFirewallIsOpen({ addresses, firewallProblem }: Machine): string | null {
  const unable = 'its musterd has not been set up by init or join';
  return addresses === undefined ? unable : (firewallProblem ?? null);
}
