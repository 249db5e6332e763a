import { ufwCommands } from '../model/ufw.ts';
import { findProxyUnit } from '../routes/proxy-unit.ts';
import type { ProblemFinder } from './finding.ts';

export const findProxiesBehindUfw: ProblemFinder = ({ snapshot }) => {
  const machines = [...snapshot.machines.values()];
  if (machines.every(({ ufwClosedPorts }) => ufwClosedPorts === undefined)) return [];
  const members = new Set(
    machines.flatMap(({ address, addresses = [] }) => [address, ...addresses]),
  );
  return (findProxyUnit(snapshot)?.ingressMachines ?? []).flatMap((id) => {
    const proxyPorts = (snapshot.machines.get(id)?.ufwClosedPorts ?? [])
      .filter(({ exceptFrom }) => exceptFrom.every((address) => members.has(address)))
      .map(({ port }) => port);
    if (proxyPorts.length === 0) return [];
    return {
      subject: id,
      title: `ufw keeps visitors from the proxy on ${id}`,
      why: `No rule admits them to port ${proxyPorts.join(' or ')}.`,
      remedy: `Run there: ${ufwCommands({ proxyPorts }).join(' && ')}\nIf a port is meant to be closed, write "deny" instead of "allow".`,
      machines: [id],
    };
  });
};

export const findContainersBehindUfw: ProblemFinder = ({ snapshot }) =>
  [...snapshot.machines.values()]
    .filter(({ ufwDropsContainers }) => ufwDropsContainers)
    .map(({ id }) => ({
      subject: id,
      title: `ufw drops the traffic of containers on ${id}`,
      why: 'They cannot look up names, or cannot connect to other hosts.',
      remedy: `Run there: ${ufwCommands({ hasContainers: true }).join(' && ')}`,
      machines: [id],
    }));
