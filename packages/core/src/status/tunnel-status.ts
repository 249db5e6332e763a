import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import { predatesEncryption, tunnelPort } from '../model/encryption.ts';
import type { Machine } from '../model/machine.ts';
import { shortList } from '../text/first-few.ts';

type Cluster = Pick<ClusterSnapshot, 'encryption' | 'machines'>;

/** Returns the present machines that have not reacted to the current settings of encryption. */
export function machinesBehindEncryption({ encryption, machines }: Cluster): Machine[] {
  if (encryption === null) return [];
  return [...machines.values()].filter(({ tunnel }) =>
    encryption.stage === 'off' ? tunnel !== undefined : tunnel?.revision !== encryption.modRevision,
  );
}

/** Returns a sentence for each machine whose tunnel fails, or does not reach a running peer. */
export function tunnelFailures(cluster: Cluster): string[] {
  return [...cluster.machines.values()].flatMap(
    (machine) => tunnelFailureOf(cluster, machine) ?? [],
  );
}

/** Returns a sentence if the leader has not accepted the key and the address that a machine reports. */
export function whyNoTunnelPeer({ encryption }: Cluster, machine: Machine): string | null {
  const { id, hostname, address, tunnel } = machine;
  if (tunnel?.publicKey === undefined) return null;
  const peer = encryption?.peers.find((each) => each.machine === id);
  if (peer?.address === address && peer.publicKey === tunnel.publicKey) return null;
  return `${hostname} is not admitted to the tunnel yet: the leader has to reach it at ${address} on TCP port 7450, and its key must be its own`;
}

export function tunnelFailureOf(
  { encryption, machines }: Cluster,
  machine: Machine,
): string | null {
  const { hostname, tunnel, awaySince } = machine;
  if (tunnel === undefined || awaySince !== null) return null;
  if (tunnel.problem !== undefined) return `${hostname}: ${tunnel.problem}`;
  if (tunnel.encryptsSince !== undefined && predatesEncryption(encryption, tunnel.encryptsSince))
    return `${hostname} still encrypts, but etcd has lost that setting: set encryption=on or off again`;
  const silent = tunnel.unreachable
    .flatMap((id) => machines.get(id) ?? [])
    .filter((peer) => peer.awaySince === null && peer.tunnel?.hasProbed)
    .map((peer) => peer.hostname);
  if (silent.length === 0) return null;
  return `${hostname} cannot reach ${shortList(silent)} through the tunnel: open UDP port ${tunnelPort} between them, and admit the interface muster0 in their firewalls`;
}
