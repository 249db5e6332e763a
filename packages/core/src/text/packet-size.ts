/** Completes "the network …". */
export function dropsLargePackets(mtu: number): string {
  return `drops full-size packets, while those of ${mtu} bytes pass`;
}

/** The tunnel needs no change, because musterd fits it to the real interface. */
export function mtuRemedy(mtu: number): string {
  return `Lower the MTU of the network interface (not muster0) on both machines, and keep it in their network configuration: ip link set INTERFACE mtu ${mtu}`;
}

/** This precedes advice that gives a machine up, because one that has lost etcd reports no cause. */
export const packetSizeHint =
  'If small pings arrive, the network may drop large packets. Try a lower MTU on the machines: ip link set INTERFACE mtu 1280';
