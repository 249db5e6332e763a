/** Traffic that ufw drops by default, and that a machine needs. */
export interface UfwNeeds {
  /** The TCP ports on which the proxy receives visitors. */
  readonly proxyPorts?: readonly number[];
  /** Containers ask podman's name server on the host, and the host forwards their connections. */
  readonly hasContainers?: boolean;
  /** The addresses of other machines, whose connections to published ports are forwarded too. */
  readonly containerClients?: readonly string[];
}

/** Returns the shell commands that make ufw admit the traffic. Repeating them changes nothing. */
export function ufwCommands(needs: UfwNeeds): string[] {
  const { proxyPorts = [], hasContainers = false, containerClients = [] } = needs;
  return [
    ...proxyPorts.map((port) => `ufw allow ${port}/tcp`),
    ...(hasContainers
      ? ['ufw allow in on podman+ to any port 53', 'ufw route allow in on podman+']
      : []),
    ...containerClients.map((address) => `ufw route allow out on podman+ from ${address}`),
  ];
}

/** A port of the proxy that a machine's ufw drops by default. */
export interface UfwClosedPort {
  readonly port: number;
  /** The single addresses that do reach it. These may be machines of the cluster, or a load balancer. */
  readonly exceptFrom: readonly string[];
}
