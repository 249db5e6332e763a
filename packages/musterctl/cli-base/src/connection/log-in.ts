import path from 'node:path';
import { UnreachableError } from '@muster/client/endpoint';
import {
  findServerAcceptingCertificate,
  joinCluster,
  urlOfAddress,
  WrongClusterError,
} from '@muster/client/join-cluster';
import type { ServerRoute } from '@muster/client/join-cluster';
import { escapeControls } from '@muster/core/text/printable';
import { createKey } from '@muster/trust/keys';
import { splitJoinToken, describeRole } from '@muster/trust/tokens';
import { CommandFailedError, UsageError } from '../args/errors.ts';
import type { Terminal } from '../output/terminal.ts';
import { formatLocalDate } from '../output/time-text.ts';
import type { CommandContext } from './context.ts';
import { localApiSocket } from './endpoint-option.ts';
import {
  assertLoginNotExpired,
  clusterNamePattern,
  savedClusterNames,
  hasOtherClusterKeys,
  loginDirectory,
  readLogin,
  selectCluster,
  selectedCluster,
  writeLogin,
  writeLoginAddresses,
} from './logins.ts';
import type { LoginTunnel } from './logins.ts';
import { parseSshDestination } from './ssh-arguments.ts';
import type { SshOptions } from './ssh-arguments.ts';
import { openTunnel } from './tunnel.ts';

export interface LoginOptions extends SshOptions {
  readonly cluster?: string;
  readonly directory?: string;
  readonly name?: string | undefined;
  readonly timeout?: number;
}

interface WaysToCluster {
  readonly addresses: readonly string[];
  /** These are used, and stored with the login, if no address can be reached directly. */
  readonly tunnels: readonly LoginTunnel[];
  /** Use the tunnels even if an address can be reached directly. */
  readonly needsTunnels?: boolean;
}

export async function logIn(
  { terminal, environment }: CommandContext,
  { token, ...ways }: WaysToCluster & { readonly token: string },
  options: LoginOptions,
): Promise<void> {
  const { directory, name, timeout = 30 } = options;
  const { addresses } = ways;
  const { fingerprint } = splitJoinToken(token);
  const urls = addresses.map(urlOfAddress);
  const place = (cluster: string): string => loginDirectory(cluster, environment);
  const wanted = directory ?? (name === undefined ? null : place(name));
  if (wanted !== null && hasOtherClusterKeys(wanted, fingerprint)) {
    throw new CommandFailedError(
      `${wanted} has other certificates: remove them, or take another name`,
    );
  }
  const key = createKey();
  const [credentials, tunnels] = await connectEitherWay(ways, options, (route) =>
    joinCluster({ ...route, addresses, token, key, timeoutMs: timeout * 1000 }),
  );
  // The server chooses the cluster name, so it may be invalid or clash with an existing login.
  const own = clusterNamePattern.test(credentials.cluster) ? credentials.cluster : 'cluster';
  const isFree = wanted !== null || !hasOtherClusterKeys(place(own), fingerprint);
  const cluster = name ?? (isFree ? own : `${own}-${fingerprint.slice(0, 8)}`);
  writeLogin(wanted ?? place(cluster), credentials, { key, urls, tunnels });
  if (directory === undefined) selectCluster(cluster, environment);
  const who = escapeControls(`${credentials.name} (${describeRole(credentials)})`);
  const until = formatLocalDate(credentials.expiresAt);
  terminal.print(`Logged in to cluster ${cluster} as ${who}, until ${until}.`);
  noteTunnels(terminal, tunnels, options);
  if (directory !== undefined) terminal.print(`ca.pem, cert.pem and key.pem are in ${directory}.`);
  else if (localApiSocket() !== null) {
    terminal.printError(
      `This machine's musterd is asked first, unless you add --cluster ${cluster}.`,
    );
  }
}

/** Updates the server addresses of the named login, or of the first login that they accept. */
export async function readdressLogin(
  { terminal, environment }: CommandContext,
  ways: WaysToCluster,
  options: LoginOptions,
): Promise<void> {
  const { directory, name, cluster } = options;
  const { addresses } = ways;
  const named = directory === undefined ? (name ?? cluster) : path.resolve(directory);
  const selected = selectedCluster(environment);
  const saved = savedClusterNames(environment);
  const all = new Set([...(selected === null ? [] : [selected]), ...saved]);
  const candidates = named === undefined ? [...all] : [named];
  if (candidates.length === 0) {
    throw new UsageError('the first login needs a token: "musterctl token create" makes one');
  }
  const owner = candidates.length === 1 ? `the login ${candidates.join()}` : 'any of your logins';
  for (const candidate of candidates) {
    const found = readLogin(candidate, environment);
    const isLast = candidate === candidates.at(-1);
    if (isLast) assertLoginNotExpired(found);
    const connected = await connectEitherWay(ways, options, (route) =>
      findServerAcceptingCertificate(addresses, { tls: found.tls, owner }, route),
    ).catch((error: unknown) => {
      if (error instanceof WrongClusterError && !isLast) return null;
      throw error;
    });
    if (connected === null) continue;
    const [answer, tunnels] = connected;
    const urls = addresses.map(urlOfAddress);
    writeLoginAddresses(found.directory, { servers: answer.servers, urls, tunnels });
    if (all.has(candidate)) selectCluster(candidate, environment);
    terminal.print(`The login ${candidate} uses ${answer.url}.`);
    return noteTunnels(terminal, tunnels, options);
  }
}

/** Returns the result of `attempt`, and the tunnels if it has needed them. */
async function connectEitherWay<T>(
  { tunnels, needsTunnels = false }: WaysToCluster,
  options: SshOptions,
  attempt: (route: ServerRoute) => Promise<T>,
): Promise<[T, readonly LoginTunnel[]]> {
  try {
    if (!needsTunnels) return [await attempt(tunnels.length > 0 ? { connectMs: 2000 } : {}), []];
  } catch (error) {
    // In this computer's network, a private address may belong to something else.
    const isElsewhere = error instanceof UnreachableError || error instanceof WrongClusterError;
    if (!isElsewhere || tunnels.length === 0) throw error;
  }
  const { dialer, close } = openTunnel(tunnels, options);
  const result = await attempt({ dialer, connectMs: 60_000 }).finally(close);
  // Later commands do not have this one's --ssh-username.
  const user = options.sshUsername === undefined ? '' : `${options.sshUsername}@`;
  const withUser = ({ host, url }: LoginTunnel): LoginTunnel => ({
    host: host.user === null ? parseSshDestination(user + host.shown) : host,
    url,
  });
  return [result, tunnels.map(withUser)];
}

function noteTunnels(
  terminal: Terminal,
  used: readonly LoginTunnel[],
  { tunnel }: SshOptions,
): void {
  const hosts = [...new Set(used.map(({ host }) => host.shown))].join(' or ');
  if (hosts !== '') terminal.print(`musterctl reaches the cluster through ssh to ${hosts}.`);
  else if (tunnel !== undefined)
    terminal.printError('warning: login does not use --tunnel, because a server answers directly');
}
