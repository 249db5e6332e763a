import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import path from 'node:path';
import { createApiClient } from '@muster/client/client';
import type { ConnectionTarget } from '@muster/client/endpoint';
import type { ApiClientOptions } from '@muster/client/transport';
import { succeeds, tryOrNull } from '@muster/core/runtime/errors';
import { manualPage } from '@muster/core/runtime/manual';
import { describeFsError } from '@muster/project-files/disk/file-problem';
import { readFileWithLimit } from '@muster/project-files/disk/read-file';
import type { IssuedCertificates } from '@muster/protocol/bodies';
import { caFingerprintOf } from '@muster/trust/keys';
import { serverName } from '@muster/trust/names';
import { certificateExpiryOf, isBetterCertificate, isRenewalDue } from '@muster/trust/validity';
import { CommandFailedError, UsageError } from '../args/errors.ts';
import type { Terminal } from '../output/terminal.ts';
import type { CommandContext } from './context.ts';
import { localApiSocket } from './endpoint-option.ts';
import type { EndpointOptions } from './endpoint-option.ts';
import { parseSshDestination } from './ssh-arguments.ts';
import type { Tunnel, TunnelRoute } from './tunnel.ts';

type Environment = CommandContext['environment'];

/** The credentials that `musterctl login` has written to a directory. */
interface Login {
  readonly directory: string;
  readonly tls: { readonly ca: string; readonly cert: string; readonly key: string };
  /** The server URLs that the cluster has reported. */
  readonly servers: readonly string[];
  /** Additional URLs that the user has given, such as that of a forwarded port. */
  readonly addresses: readonly string[];
  /** The ways to the servers through ssh. Empty if the login connects directly. */
  readonly tunnels: readonly LoginTunnel[];
}

export type LoginTunnel = Required<TunnelRoute>;
type Ways = { readonly urls: readonly string[]; readonly tunnels: readonly LoginTunnel[] };

export const clusterNamePattern = /^\w[\w.-]{0,99}$/;

function configDirectory(environment: Environment): string {
  const home = (): string => path.join(environment['HOME'] || homedir(), '.config');
  return path.join(environment['XDG_CONFIG_HOME'] || home(), 'muster');
}

export function loginDirectory(name: string, environment: Environment): string {
  return path.join(configDirectory(environment), 'clusters', name);
}

export function savedClusterNames(environment: Environment): string[] {
  const parent = loginDirectory('', environment);
  if (!existsSync(parent)) return [];
  return readdirSync(parent)
    .filter((name) => existsSync(path.join(parent, name, 'cert.pem')))
    .sort();
}

/** Returns null if no cluster is selected, or its directory was removed. */
export function selectedCluster(environment: Environment): string | null {
  // Service accounts often have no home directory, or no permission to read it.
  const read = () => readFileWithLimit(path.join(configDirectory(environment), 'context'));
  const name = tryOrNull(read)?.toString().trim() ?? '';
  return name !== '' && existsSync(loginDirectory(name, environment)) ? name : null;
}

/** Returns the login that the global options choose, or null if they choose another way. */
export function chosenLogin(
  { cluster, endpoint, tunnel }: EndpointOptions,
  environment: Environment,
): Login | null {
  const isOtherWay = endpoint !== undefined || tunnel !== undefined || localApiSocket() !== null;
  const name = cluster ?? (isOtherWay ? null : selectedCluster(environment));
  return name === null ? null : readLogin(name, environment);
}

export function selectCluster(name: string, environment: Environment): void {
  writeFileAtomically(path.join(configDirectory(environment), 'context'), `${name}\n`);
}

/** @param cluster - a name, or a directory if it has a slash @throws {UsageError} */
export function readLogin(cluster: string, environment: Environment): Login {
  const isPath = cluster.includes('/');
  if (!isPath && !savedClusterNames(environment).includes(cluster)) {
    throw new UsageError(
      `you are not logged in to a cluster ${JSON.stringify(cluster)}: see "musterctl context"`,
    );
  }
  const directory = isPath ? cluster : loginDirectory(cluster, environment);
  const read = (name: string, check: (text: string) => unknown): string => {
    const file = path.join(directory, name);
    try {
      const text = readFileWithLimit(file).toString();
      check(text);
      return text;
    } catch (cause) {
      const { code, text } = describeFsError(cause);
      const why = code === '' ? 'it is damaged' : text;
      throw new UsageError(`cannot read ${file}: ${why}; log in again`, { cause });
    }
  };
  const pem = (name: string): string => read(name, caFingerprintOf);
  const urls = (name: string): string[] => read(name, () => true).match(/https:\/\/[^\s,]+/g) ?? [];
  const tunnels = existsSync(path.join(directory, 'tunnels')) ? read('tunnels', parseTunnels) : '';
  return {
    directory,
    tunnels: parseTunnels(tunnels),
    tls: { ca: pem('ca.pem'), cert: pem('cert.pem'), key: pem('key.pem') },
    servers: urls('servers'),
    addresses: existsSync(path.join(directory, 'addresses')) ? urls('addresses') : [],
  };
}

/** Each line has `[USER@]HOST[:PORT] URL`. */
function parseTunnels(text: string): LoginTunnel[] {
  const lines = text.matchAll(/^(\S+) (https:\S+)/gm);
  return Array.from(lines, ([, host = '', url = '']) => ({ host: parseSshDestination(host), url }));
}

/** Checks whether the directory already holds keys or certificates of another cluster. */
export function hasOtherClusterKeys(directory: string, fingerprint: string): boolean {
  const file = path.join(directory, 'ca.pem');
  const stored = tryOrNull(() => caFingerprintOf(readFileWithLimit(file).toString()));
  if (stored !== null) return stored !== fingerprint;
  return ['ca.pem', 'cert.pem', 'key.pem'].some((name) => existsSync(path.join(directory, name)));
}

/** The CA is written first, so that a login that was interrupted can be repeated. */
export function writeLogin(
  directory: string,
  { ca, cert, servers }: IssuedCertificates,
  { key, ...ways }: Ways & { readonly key: string },
): void {
  writeFileAtomically(path.join(directory, 'ca.pem'), ca);
  writeLoginAddresses(directory, { servers, ...ways });
  writeFileAtomically(path.join(directory, 'key.pem'), key, 0o600);
  writeFileAtomically(path.join(directory, 'cert.pem'), cert);
}

/** Stores the cluster's `servers`, and separately those of the user's `urls` that differ. */
export function writeLoginAddresses(
  directory: string,
  { servers, urls, tunnels }: Ways & { readonly servers: readonly string[] },
): void {
  const addresses = urls.filter((url) => !servers.includes(url));
  writeUrlFile(path.join(directory, 'servers'), servers);
  writeUrlFile(path.join(directory, 'addresses'), addresses);
  const file = path.join(directory, 'tunnels');
  if (tunnels.length === 0) rmSync(file, { force: true });
  else
    writeUrlFile(
      file,
      tunnels.map(({ host, url }) => `${host.shown} ${url}`),
    );
}

function writeUrlFile(file: string, urls: readonly string[]): void {
  writeFileAtomically(file, urls.map((url) => `${url}\n`).join(''));
}

/** Writes a file atomically, so that readers never see a part of it. @throws {CommandFailedError} */
export function writeFileAtomically(file: string, text: string, mode = 0o644): void {
  const temporary = `${file}.${process.pid}-${Date.now()}`;
  try {
    mkdirSync(path.dirname(file), { recursive: true, mode: 0o700 });
    writeFileSync(temporary, text, { mode, flag: 'wx', flush: true });
    renameSync(temporary, file);
  } catch (cause) {
    throw new CommandFailedError(`cannot write ${file}: ${describeFsError(cause).text}`, { cause });
  }
}

const renewalMs = { direct: 3000, tunnel: 20_000 };
const remedy = `if the cluster has a new address, run "musterctl login ADDRESS"; otherwise see ${manualPage('docs/guides/troubleshooting.md')}`;

export type TunnelOpener = (
  routes: readonly TunnelRoute[],
  ends: 'with-command' | 'on-close',
) => Tunnel;

/**
 * Returns the connection target for a login. After the first response, the stored server list is
 * updated and the certificate is renewed if it is due. Neither can fail the command.
 * @param endpoint - replaces the servers and tunnels of the login
 * @param open - opens a tunnel that ends with the command, or else has to be closed
 */
export function apiTargetOfLogin(
  login: Login,
  terminal: Terminal,
  { endpoint, open }: { readonly endpoint?: string | undefined; readonly open?: TunnelOpener } = {},
): ConnectionTarget & Pick<ApiClientOptions, 'dialer'> {
  const { directory, tls, servers } = login;
  assertLoginNotExpired(login);
  // Hosts that are no longer servers come last.
  const rank = ({ url }: LoginTunnel): number => (servers.includes(url) ? 0 : 1);
  const routes = endpoint === undefined ? login.tunnels.toSorted((a, b) => rank(a) - rank(b)) : [];
  const tunnel = routes.length > 0 ? open?.(routes, 'with-command') : undefined;
  const target = {
    endpoint: endpoint ?? [...login.addresses, ...login.servers].join(','),
    tls: { ...tls, servername: serverName },
    ...(endpoint === undefined && { remedy }),
  };
  let isDone = false;
  const onServers = (urls: readonly string[]): void => {
    if (isDone) return;
    isDone = true;
    saveServers(login, urls);
    if (!isRenewalDue(tls.cert, Date.now())) return;
    const own = tunnel && open?.(routes, 'on-close');
    const timeoutMs = own === undefined ? renewalMs.direct : renewalMs.tunnel;
    createApiClient({ ...target, timeoutMs, ...(own && { dialer: own.dialer }) })
      .renewCertificate()
      .finally(() => own?.close())
      .then(({ cert }) => {
        const isBetter = isBetterCertificate(cert, tls.cert, Date.now());
        return isBetter ? writeFileAtomically(path.join(directory, 'cert.pem'), cert) : undefined;
      })
      .catch((error: unknown) => {
        terminal.printError(
          `warning: the certificate was not renewed: ${describeFsError(error).text}`,
        );
      });
  };
  return { ...target, onServers, ...(tunnel && { dialer: tunnel.dialer }) };
}

/** @throws {CommandFailedError} */
export function assertLoginNotExpired({ directory, tls }: Login): void {
  if (certificateExpiryOf(tls.cert) >= Date.now()) return;
  throw new CommandFailedError(
    `the certificate in ${directory} has expired: log in again with a new token`,
  );
}

function saveServers({ directory, servers }: Login, urls: readonly string[]): void {
  // Ignore write errors: the directory may be read-only, and the old server list still works.
  if (urls.join() !== servers.join())
    succeeds(() => writeUrlFile(path.join(directory, 'servers'), urls));
}
