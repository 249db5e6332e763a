import { once } from 'node:events';
import { connect, isIPv4 } from 'node:net';
import { isPublicAddress } from '@muster/core/model/firewall';
import type { PlannedHost } from './network.ts';
import { proxyPortsOf } from './plan.ts';

/** Tries the ports of the proxy from this computer, and returns a warning for each closed host. */
export async function visitorWarnings(hosts: readonly PlannedHost[]): Promise<string[]> {
  const founds = hosts.some(({ step }) => step === 'init');
  const warnings = hosts.map(async (plan) => {
    const address = await addressForVisitors(plan);
    const ports = proxyPortsOf(plan);
    // The proxy opens port 443 with its first route, and may start later on an added host.
    // Until then, a refused connection shows that no firewall drops the packets.
    const listening = founds ? [80] : plan.proxyPorts;
    const open = await Promise.all(
      ports.map((port) => isOpen(address, port, !listening.includes(port))),
    );
    const closed = ports.filter((_, i) => !open[i]);
    if (closed.length === 0) return [];
    const own = plan.ufw === null ? "the host's own rules, such as /etc/iptables/rules.v4" : 'ufw';
    return `this computer cannot reach ${plan.shown} on port ${closed.join(' and ')} at ${address}: check your provider's security group or firewall, and ${own}`;
  });
  return (await Promise.all(warnings)).flat();
}

/** A host behind NAT does not know its public address, but ssh probably uses it. */
async function addressForVisitors({ addresses, host }: PlannedHost): Promise<string> {
  return addresses.find((each) => isIPv4(each) && isPublicAddress(each)) ?? host.networkName();
}

export async function isOpen(
  host: string,
  port: number,
  acceptsRefusal: boolean,
): Promise<boolean> {
  const socket = connect({ host, port, signal: AbortSignal.timeout(5000) });
  return once(socket, 'connect')
    .then(() => true)
    .catch((error: NodeJS.ErrnoException) => acceptsRefusal && error.code === 'ECONNREFUSED')
    .finally(() => socket.destroy());
}
