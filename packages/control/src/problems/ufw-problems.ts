import { ufwCommands } from '@muster/core/model/ufw';
import { findProxyUnit } from '@muster/core/routes/proxy-unit';
import type { ProblemFinder } from './finder.ts';

const keepIptablesRules =
  'To keep that after a reboot, add the same rules to /etc/iptables/rules.v4, above any REJECT.';
const iptablesForContainers = [
  'iptables -I INPUT -i podman+ -p udp --dport 53 -j ACCEPT',
  'iptables -I FORWARD -i podman+ -j ACCEPT',
  'iptables -I FORWARD -o podman+ -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT',
];

export const findProxiesBehindUfw: ProblemFinder = ({ snapshot }) => {
  const machines = [...snapshot.machines.values()];
  if (machines.every(({ ufwClosedPorts }) => ufwClosedPorts === undefined)) return [];
  const members = new Set(
    machines.flatMap(({ address, addresses = [] }) => [address, ...addresses]),
  );
  return (findProxyUnit(snapshot)?.ingressMachines ?? []).flatMap((id) => {
    const { ufwClosedPorts = [], hasPlainIptables } = snapshot.machines.get(id) ?? {};
    const proxyPorts = ufwClosedPorts
      .filter(({ exceptFrom }) => exceptFrom.every((address) => members.has(address)))
      .map(({ port }) => port);
    if (proxyPorts.length === 0) return [];
    return {
      subject: id,
      title: `Visitors cannot reach the proxy on ${id}`,
      why: `${hasPlainIptables ? 'iptables' : 'ufw'} has no rule there that admits them to port ${proxyPorts.join(' or ')}.`,
      remedy: hasPlainIptables ? iptablesRemedy(proxyPorts) : ufwRemedy(proxyPorts),
      machines: [id],
    };
  });
};

function ufwRemedy(proxyPorts: readonly number[]): string {
  return [
    `Admit them on that machine: ${ufwCommands({ proxyPorts }).join(' && ')}`,
    'If a port is meant to be closed, write "deny" instead of "allow".',
  ].join('\n');
}

function iptablesRemedy(ports: readonly number[]): string {
  const commands = ports.map((port) => `iptables -I INPUT -p tcp --dport ${port} -j ACCEPT`);
  return [
    `Admit them on that machine: ${commands.join(' && ')}`,
    keepIptablesRules,
    'If a port is meant to be closed, write DROP instead of ACCEPT.',
  ].join('\n');
}

export const findContainersBehindUfw: ProblemFinder = ({ snapshot }) =>
  [...snapshot.machines.values()]
    .filter(({ ufwDropsContainers }) => ufwDropsContainers)
    .map(({ id, hasPlainIptables }) => ({
      subject: id,
      title: `Containers on ${id} cannot look up names or connect to other hosts`,
      why: `${hasPlainIptables ? 'iptables' : 'ufw'} has no rule there that admits their traffic.`,
      remedy: hasPlainIptables
        ? `Admit it on that machine: ${iptablesForContainers.join(' && ')}\n${keepIptablesRules}`
        : `Admit it on that machine: ${ufwCommands({ hasContainers: true }).join(' && ')}`,
      machines: [id],
    }));
