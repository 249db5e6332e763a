import { isIPv6 } from 'node:net';
import { ufwCommands } from '@muster/core/model/ufw';
import { proxyPortsOf } from './plan.ts';
import type { HostPlan } from './plan.ts';

export interface MachineAddress {
  readonly id: string;
  readonly address: string;
}

/**
 * Returns the commands that the ufw of a host still lacks. The other machines are admitted on all
 * ports, because units may declare any.
 */
export function missingUfwCommands(host: HostPlan, machines: readonly MachineAddress[]): string[] {
  const { ufw } = host;
  if (ufw === null) return [];
  const others = machines
    .filter(({ id, address }) => id !== host.id && !host.addresses.includes(address))
    .map(({ address }) => address)
    .filter((address) => ufw.hasIpv6 || !isIPv6(address));
  const needed = new Set([
    ...others.map((address) => `ufw allow from ${address}`),
    ...ufwCommands({
      proxyPorts: proxyPortsWithoutRule(host),
      hasContainers: true,
      containerClients: others,
    }),
  ]);
  return [...needed].filter((command) => !ufw.commands.includes(command));
}

/** A port that a rule names stays as it is, because it may be closed or limited on purpose. */
export function proxyPortsWithoutRule(host: HostPlan): number[] {
  if (host.ufw === null) return [];
  const words = host.ufw.commands
    .filter((command) => !/ (?:route|out) |\budp\b/.test(command))
    .flatMap((command) => command.replace('/tcp', '').split(/[ ,]/));
  return proxyPortsOf(host).filter((port) => !words.includes(`${port}`));
}

/** Returns the commands that delete those of the added rules that the machines do not need. */
export function surplusUfwDeletions(
  host: HostPlan,
  added: readonly string[],
  machines: readonly MachineAddress[],
): string[] {
  const needed = missingUfwCommands(host, machines);
  return added
    .filter((command) => !needed.includes(command))
    .map((command) => command.replace(' allow ', ' delete allow '));
}
