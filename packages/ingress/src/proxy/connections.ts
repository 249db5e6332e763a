import { endianness } from 'node:os';
import { readFileIfPresent } from '@muster/host/state-files/atomic-file';
import { backendServerName } from '../haproxy/tables.ts';
import type { Endpoint } from '../haproxy/tables.ts';

interface TcpSocket {
  readonly local: string;
  readonly remote: string;
  readonly isListening: boolean;
  readonly uid: number;
}

/** Returns each address, as `IP:PORT`, to which a process of this user has a TCP connection. */
export async function remoteAddressesOfUser(user: number): Promise<ReadonlySet<string>> {
  const open = (await readSockets()).filter(({ uid, isListening }) => uid === user && !isListening);
  return new Set(open.map(({ remote }) => backendServerName(endpointOf(remote))));
}

/** Returns the addresses on which other users listen. */
export async function listenersOfOtherUsers(user: number): Promise<Endpoint[]> {
  const listeners = (await readSockets()).filter(({ isListening }) => isListening);
  return listeners.filter(({ uid }) => uid !== user).map(({ local }) => endpointOf(local));
}

async function readSockets(): Promise<TcpSocket[]> {
  const [four, six] = await Promise.all(
    ['tcp', 'tcp6'].map((name) => readFileIfPresent(`/proc/net/${name}`)),
  );
  if (four === null)
    throw new Error('cannot count open requests, because /proc/net/tcp is missing');
  // A socket that its process has closed has the inode 0.
  const rows = `${four}${six ?? ''}`.matchAll(
    /^ *\d+: (\S+) (\S+) (\S+) \S+ \S+ \S+ +(\d+) +\d+ [1-9]/gm,
  );
  return [...rows].map(([, local = '', remote = '', state, uid]) => ({
    local,
    remote,
    isListening: state === '0A',
    uid: Number(uid),
  }));
}

/** The kernel prints an address as words of 32 bits in the machine's byte order. */
function endpointOf(text: string): Endpoint {
  const [address = '', port = ''] = text.split(':');
  const bytes = Buffer.from(address, 'hex');
  if (endianness() === 'LE') bytes.swap32();
  const ip =
    bytes.length === 4 ? bytes.join('.') : bytes.toString('hex').replace(/.{4}(?!$)/g, '$&:');
  return { ip, port: Number.parseInt(port, 16) };
}
