import { readFile } from 'node:fs/promises';
import type { Socket } from 'node:net';
import { endianness } from 'node:os';
import type { CommandContext } from '@muster/cli-base/connection/context';

type Connection = Pick<Socket, 'remoteAddress' | 'remotePort' | 'localPort'>;

const established = '01';

/** Returns the ids of this user, of root, and of the user who called sudo. */
export function trustedUids({
  SUDO_UID: sudo = '',
}: CommandContext['environment']): ReadonlySet<number> {
  return new Set([0, process.getuid?.() ?? 0, ...(/^\d+$/.test(sudo) ? [Number(sudo)] : [])]);
}

/** Returns the uid of the client of a loopback connection, or null if it is not found. */
export async function readTcpClientUid(connection: Connection): Promise<number | null> {
  // Read each table twice, because Linux can skip a row while other sockets close.
  for (const name of ['tcp', 'tcp6', 'tcp', 'tcp6']) {
    const table = await readFile(`/proc/net/${name}`, 'utf8').catch(() => '');
    const user = findUidInProcNetTcp(table, connection);
    if (user !== null) return user;
  }
  return null;
}

/** @param table - the text of /proc/net/tcp or tcp6, see proc_net(5) */
export function findUidInProcNetTcp(
  table: string,
  { remoteAddress = '', remotePort = 0, localPort = 0 }: Connection,
): number | null {
  const theirs = spellings(remoteAddress, remotePort);
  const ours = spellings('127.0.0.1', localPort);
  for (const row of table.split('\n')) {
    const [, from = '', to = '', state, , , , user, , inode] = row.trim().split(/\s+/);
    // Ignore closed sockets, which the kernel lists as owned by root.
    const isOpen = state === established && inode !== '0';
    if (isOpen && theirs.includes(from) && ours.includes(to)) return Number(user);
  }
  return null;
}

/** Formats an IPv4 address and port as they appear in /proc/net/tcp and /proc/net/tcp6. */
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
