import type { Clock } from '@muster/core/runtime/clock';
import { ports } from '@muster/host/config/membership';
import { readFileIfPresent } from '@muster/host/state-files/atomic-file';
import { runProgram } from '@muster/systemd/programs/run-program';

// etcd's leader keeps writing to a member that has lost its power, until the socket's buffer is
// full. That write then blocks for 10 s. If the member is removed meanwhile, etcd waits for the
// write and does nothing else, so that all machines lose their leases. A stream is one of the
// two lasting TCP connections over which a member sends to another.

/** The time after which etcd has given up a blocked write to another member. */
export const blockedWriteTimeoutMs = 11_000;

/** More than fits into the socket's buffer of a stream with ordinary traffic. */
export const paddingBytes = 256 * 1024;

const pollMs = 100;
/** The time that etcd needs at most to write its backlog of log entries to a connection. */
const backlogMs = 1000;

/** Maps the remote address of each TCP connection to its number of unacknowledged bytes. */
type StalledStreams = ReadonlyMap<string, number>;

/** Returns the connections to this machine's etcd peer port on which the kernel retransmits. */
export async function readStalledPeerStreams(): Promise<StalledStreams> {
  const tables = ['tcp', 'tcp6'].map((name) => readFileIfPresent(`/proc/net/${name}`));
  return parseStalledPeerStreams((await Promise.all(tables)).join('\n'));
}

/** Kills this machine's streams to a member. Does nothing without `ss`, or if the kernel cannot. */
export async function killStreamsTo(peerUrl: string, signal: AbortSignal): Promise<void> {
  const filter = ['dst', new URL(peerUrl).hostname, 'sport', '=', `:${ports.peers}`];
  await runProgram(['ss', '--kill', '--tcp', '--numeric', ...filter], { timeoutMs: 5000, signal });
}

/** @param table - in the format of /proc/net/tcp */
export function parseStalledPeerStreams(table: string): StalledStreams {
  const established = /^ *\d+: \w+:(\w+) (\S+) 01 (\w+):\w+ \S+ (\w+) /gm;
  const streams = new Map<string, number>();
  const rows = table.matchAll(established);
  for (const [, port = '', remote = '', queued = '', retransmits = ''] of rows)
    if (parseInt(port, 16) === ports.peers && parseInt(retransmits, 16) > 0)
      streams.set(remote, parseInt(queued, 16));
  return streams;
}

/**
 * Waits at most 33 s until no write of etcd is blocked: each stalled stream has closed, or its send
 * queue still grows at its usual rate. Even an idle stream gets a heartbeat every 1.7 s.
 *
 * `write` adds a large entry to etcd's log, so that a nearly full stream blocks now, and not during
 * the removal of the member. It is repeated when one of the two streams has closed, because the
 * next entry sends the whole backlog over the other one.
 */
export async function untilNoWriteIsBlocked(
  { read, write }: { read: () => Promise<StalledStreams>; write: () => Promise<void> },
  clock: Pick<Clock, 'monotonic' | 'sleep'>,
  signal: AbortSignal,
): Promise<void> {
  const end = clock.monotonic() + 3 * blockedWriteTimeoutMs;
  const growths = new Map<string, { readonly at: number; readonly gapMs: number }>();
  let before = await read();
  await write();
  let notBefore = clock.monotonic() + backlogMs;
  while (clock.monotonic() < end && !signal.aborted) {
    await clock.sleep(pollMs, signal);
    const streams = await read();
    const now = clock.monotonic();
    for (const [remote, bytes] of streams) {
      if (bytes === before.get(remote)) continue;
      growths.set(remote, { at: now, gapMs: now - (growths.get(remote)?.at ?? now) });
    }
    const isGrowing = (remote: string): boolean => {
      const last = growths.get(remote);
      return last !== undefined && now - last.at < last.gapMs;
    };
    if (streams.size < before.size) {
      await write();
      notBefore = clock.monotonic() + backlogMs;
    }
    if (now >= notBefore && streams.keys().every(isGrowing)) return;
    before = streams;
  }
}
