// Some networks drop packets above a certain size without telling the sender. Connections then
// open, and hang at their first large message. musterd echoes probes on its API port, below TLS,
// because a handshake has large packets itself. The probes are TCP, because a ping would also fail
// where a router clamps the segment size of TCP, and where a firewall drops large pings.
import { setMaxListeners } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { connect, isIPv6 } from 'node:net';
import type { Clock } from '@muster/core/runtime/clock';
import { withTimeout } from '@muster/core/runtime/timeout';

/** A probe consists of this byte, with which neither HTTP nor TLS begins. */
export const probeByte = 0xff;
/** A probe of this size fills the packets of any interface, even with jumbo frames. */
export const fullProbeBytes = 9500;

const smallPacketBytes = 576;
const commonMtus = [1200, 1280, 1340, 1360, 1380, 1400, 1420, 1450, 1460, 1480, 1500];
const rounds = 6;
const roundMs = 700;
const smallTimeoutMs = 2000;

/**
 * Sends data that fill a packet of this size, or several if the interface's MTU is smaller. Returns
 * whether they have come back. It never rejects, and has no timeout.
 */
export type PacketEcho = (packetBytes: number, signal: AbortSignal) => Promise<boolean>;

/** A number is the largest common MTU that works. `unknown` means that small packets fail too. */
export type PathMtu = number | 'full-size' | 'unknown';

/**
 * Finds out whether full-size packets pass in both directions. They count as dropped only if three
 * connections hang while six later ones with small packets get their answers. A slow peer delays
 * both kinds, and TCP repeats a packet that is lost by chance several times in that time.
 */
export async function measurePathMtu(
  echo: PacketEcho,
  clock: Pick<Clock, 'sleep'>,
): Promise<PathMtu> {
  const end = new AbortController();
  setMaxListeners(0, end.signal);
  const send = (bytes: number): Promise<boolean> => echo(bytes, end.signal);
  let largest = smallPacketBytes;
  try {
    let full = send(fullProbeBytes);
    for (let round = 0; ; round++) {
      const hasEchoed = await withTimeout(full, roundMs, clock);
      if (hasEchoed !== null) return hasEchoed ? 'full-size' : 'unknown';
      if (round === rounds) return largest;
      if (!(await withTimeout(send(smallPacketBytes), smallTimeoutMs, clock))) return 'unknown';
      if (round > 0) continue;
      full = Promise.race([full, send(fullProbeBytes), send(fullProbeBytes)]);
      for (const mtu of commonMtus)
        void send(mtu).then((passes) => passes && (largest = Math.max(largest, mtu)));
    }
  } finally {
    end.abort('done');
  }
}

/** Returns the echo of the musterd at this IP address and API port. */
export function echoOverTcp(host: string, port: number): PacketEcho {
  const headerBytes = (isIPv6(host) ? 60 : 40) + (hasTcpTimestamps() ? 12 : 0);
  return (packetBytes, signal) =>
    new Promise((resolve) => {
      let missing = packetBytes - headerBytes;
      const socket = connect({ host, port, noDelay: true });
      const end = (): void => {
        socket.destroy();
        resolve(missing === 0);
      };
      // An ordinary close would wait behind the dropped data, and leave the peer's end open.
      signal.addEventListener('abort', () =>
        socket.readyState === 'open' ? socket.resetAndDestroy() : end(),
      );
      socket.on('error', end).on('close', end).write(Buffer.alloc(missing, probeByte));
      socket.on('data', (chunk: Buffer) => {
        if (chunk[0] === probeByte) missing -= chunk.length;
        if (chunk[0] !== probeByte || missing <= 0) end();
      });
    });
}

function hasTcpTimestamps(): boolean {
  const setting = '/proc/sys/net/ipv4/tcp_timestamps';
  return !existsSync(setting) || readFileSync(setting, 'utf8') !== '0\n';
}
