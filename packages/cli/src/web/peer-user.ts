import { readFile } from 'node:fs/promises';
import type { Socket } from 'node:net';
import { endianness } from 'node:os';
import type { Context } from '../connection/context.ts';

type Connection = Pick<Socket, 'remoteAddress' | 'remotePort' | 'localPort'>;

const established = '01';

/** Returns the ids of this user, of root, and of the user who called sudo. */
export function trustedUsers({ SUDO_UID: sudo = '' }: Context['environment']): ReadonlySet<number> {
  return new Set([0, process.getuid?.() ?? 0, ...(/^\d+$/.test(sudo) ? [Number(sudo)] : [])]);
}

/** Returns the id of the user at the other end of a connection to 127.0.0.1; null: not found. */
export async function peerUser(connection: Connection): Promise<number | null> {
  // Linux can skip a row while other sockets close, so each table gets a second look.
  for (const name of ['tcp', 'tcp6', 'tcp', 'tcp6']) {
    const user = findPeerUser(
      await readFile(`/proc/net/${name}`, 'utf8').catch(() => ''),
      connection,
    );
    if (user !== null) return user;
  }
  return null;
}

/** @param table - the text of /proc/net/tcp or tcp6, see proc_net(5) */
export function findPeerUser(
  table: string,
  { remoteAddress = '', remotePort = 0, localPort = 0 }: Connection,
): number | null {
  const theirs = spellings(remoteAddress, remotePort);
  const ours = spellings('127.0.0.1', localPort);
  for (const row of table.split('\n')) {
    const [, from = '', to = '', state, , , , user, , inode] = row.trim().split(/\s+/);
    // A socket that its owner has closed is listed as root's, so it must not count.
    const isOpen = state === established && inode !== '0';
    if (isOpen && theirs.includes(from) && ours.includes(to)) return Number(user);
  }
  return null;
}

/** Writes an IPv4 address with its port as each of the two tables does. */
function spellings(address: string, port: number): string[] {
  const bytes = address.split('.').map(Number);
  const plain = `${word(bytes)}:${port.toString(16).padStart(4, '0')}`;
  return [plain, `${'0'.repeat(16)}${word([0, 0, 255, 255])}${plain}`].map((text) =>
    text.toUpperCase(),
  );
}

function word(bytes: readonly number[]): string {
  return Buffer.from(endianness() === 'LE' ? bytes.toReversed() : bytes).toString('hex');
}
