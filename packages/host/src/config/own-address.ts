import { createSocket } from 'node:dgram';
import type { Socket } from 'node:dgram';
import { isIP } from 'node:net';
import { ports } from './membership.ts';
import type { Membership } from './membership.ts';

/** Whether this machine can listen on an address now. */
export async function isOwnAddress(address: string): Promise<boolean> {
  return (await localEnd(address, (socket, done) => socket.bind(0, address, done))) !== null;
}

export function lostAddressMessage(address: string): string {
  return `this machine no longer has its address ${address}: give it back, or run "musterctl set-address" here`;
}

/** Returns the local address of the route to another machine, or null if there is no route. */
export function sourceAddressFor(other: string): Promise<string | null> {
  return localEnd(other, (socket, done) => socket.connect(ports.api, other, done));
}

/** Returns the address to listen on, or null if the machine does not currently have it. */
export async function currentListenAddress(membership: Membership): Promise<string | null> {
  const { address, servers } = membership;
  if (address !== null) return (await isOwnAddress(address)) ? address : null;
  const found = await Promise.all(servers.map(sourceAddressFor));
  return found.find((own) => own !== null) ?? null;
}

/** Returns the local address of a UDP socket after `open`, or null on failure. Sends no packet. */
function localEnd(
  address: string,
  open: (socket: Socket, done: (error?: Error) => void) => void,
): Promise<string | null> {
  const socket = createSocket(isIP(address) === 6 ? 'udp6' : 'udp4');
  return new Promise<string | null>((resolve) => {
    socket.once('error', () => resolve(null));
    open(socket, (error) => resolve(error === undefined ? socket.address().address : null));
  }).finally(() => socket.close());
}
