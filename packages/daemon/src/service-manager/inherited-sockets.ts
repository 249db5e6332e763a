import { readFileSync, readlinkSync } from 'node:fs';
import type { InheritedSocket } from '@muster/api/listen/listener';
import { MusterError, errorCodeOrText } from '@muster/core/runtime/errors';
import type { Environment } from '@muster/host/config/config-sources';

/** The data that systemd passes for socket activation is invalid. */
class ActivationError extends MusterError {
  readonly code = 'activation';
}

/** Descriptors 0 to 2 are the standard streams. @see sd_listen_fds(3) */
const firstDescriptor = 3;

/**
 * Returns the sockets that systemd has passed to this process by socket activation, as described in
 * sd_listen_fds(3).
 * @throws {ActivationError}
 */
export function inheritedSockets(env: Environment, pid: number): readonly InheritedSocket[] {
  const handed = parseListenFds(env, pid);
  if (handed.length === 0) return [];
  const paths = parseUnixSocketPaths(readFileSync('/proc/self/net/unix', 'utf8'));
  return handed.map(({ fd, name }) => ({ fd, name, path: paths.get(inodeOf(fd, name)) ?? null }));
}

/** Removes the variables of socket activation, so that child processes do not see them. */
export function unsetListenFdsEnv(env: NodeJS.ProcessEnv): void {
  for (const name of ['LISTEN_PID', 'LISTEN_FDS', 'LISTEN_FDNAMES']) delete env[name];
}

/**
 * Parses `LISTEN_FDS` and its companions, without checking that the descriptors are open.
 * @throws {ActivationError}
 */
export function parseListenFds(
  env: Environment,
  pid: number,
): readonly { readonly fd: number; readonly name: string }[] {
  const { LISTEN_PID: forPid, LISTEN_FDS: count, LISTEN_FDNAMES: named } = env;
  if (forPid === undefined || count === undefined || forPid !== String(pid)) return [];
  if (!/^\d{1,4}$/.test(count)) {
    throw new ActivationError(
      `LISTEN_FDS is ${JSON.stringify(count)} where the number of sockets belongs`,
    );
  }
  const names = named === undefined ? [] : named.split(':');
  return Array.from({ length: Number(count) }, (_, i) => ({
    fd: firstDescriptor + i,
    name: names[i] ?? 'unknown',
  }));
}

/**
 * Returns the paths of unix sockets by inode.
 * @param table - the contents of /proc/net/unix
 */
export function parseUnixSocketPaths(table: string): ReadonlyMap<string, string> {
  const paths = new Map<string, string>();
  for (const line of table.split('\n').slice(1)) {
    const [, inode, path] = /^\S+: \S+ \S+ \S+ \S+ \S+ +(\d+) (\/.*)$/.exec(line) ?? [];
    if (inode !== undefined && path !== undefined) paths.set(inode, path);
  }
  return paths;
}

function inodeOf(fd: number, name: string): string {
  const what = `socket activation handed over descriptor ${fd} (${name})`;
  let target: string;
  try {
    target = readlinkSync(`/proc/self/fd/${fd}`);
  } catch (cause) {
    throw new ActivationError(`${what}, which is not open (${errorCodeOrText(cause)})`, { cause });
  }
  const [, inode] = /^socket:\[(\d+)\]$/.exec(target) ?? [];
  if (inode === undefined) throw new ActivationError(`${what}, which is no socket but ${target}`);
  return inode;
}
