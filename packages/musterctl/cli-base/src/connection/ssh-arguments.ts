import { isIPv6 } from 'node:net';
import { InvalidArgumentError, Option } from 'commander';
import type { Command } from 'commander';
import { parseBooleanOption } from '../args/normalize-arguments.ts';
import { parseSeconds } from '../args/option-values.ts';

/** The options about ssh that every verb accepts. If one is absent, ssh_config(5) decides. */
export interface SshOptions {
  /** The host through which all connections go. */
  readonly tunnel?: SshDestination;
  readonly sshUsername?: string;
  /** The connection timeout of ssh, in seconds. */
  readonly sshTimeout?: number;
  readonly knownHostsFile?: string;
  readonly strictHostKeyChecking?: boolean;
  /** If true, ssh fails instead of asking for a password. */
  readonly isUnattended?: boolean;
}

/** A host to which ssh logs in. */
export interface SshDestination {
  /** The text from the command line. */
  readonly shown: string;
  readonly host: string;
  /** If null, --ssh-username or ssh's own configuration applies. */
  readonly user: string | null;
  /** If null, ssh's own configuration applies. */
  readonly port: number | null;
}

export function addSshOptions(program: Command): void {
  const options = [
    new Option('--tunnel <host>', 'reach the API and the machines through this [user@]host[:port]')
      .argParser(parseSshDestination)
      .env('MUSTER_TUNNEL'),
    new Option('--ssh-username <name>', 'log in as this user').env('MUSTER_SSH_USERNAME'),
    new Option('--ssh-timeout <time>', 'timeout for connecting to a host')
      .argParser(parseSeconds)
      .env('MUSTER_SSH_TIMEOUT'),
    new Option('--known-hosts-file <file>', 'the file with the keys of known hosts').env(
      'MUSTER_KNOWN_HOSTS_FILE',
    ),
    new Option('--strict-host-key-checking [value]', 'false: do not check keys of hosts')
      .choices(['true', 'false'])
      .argParser(parseSwitch)
      .preset('true')
      .env('MUSTER_STRICT_HOST_KEY_CHECKING'),
  ];
  for (const option of options) program.addOption(option.helpGroup('Options for ssh(1):'));
}

/**
 * @param text - `[user@]host[:port]`; an IPv6 address with a port needs brackets
 * @throws {InvalidArgumentError}
 */
export function parseSshDestination(text: string): SshDestination {
  const [, user = null, place = ''] = /^(?:([^@\s]+)@)?([^@\s]+)$/.exec(text) ?? [];
  if (isIPv6(place)) return { shown: text, host: place, user, port: null };
  const [, address, name, digits] =
    /^(?:\[([^\]]+)\]|([^:[\]]+))(?::(\d{1,5}))?$/.exec(place) ?? [];
  const host = address === undefined || isIPv6(address) ? (address ?? name) : undefined;
  const port = digits === undefined ? null : Number(digits);
  if (host === undefined || (port !== null && !isPort(port))) {
    throw new InvalidArgumentError('It must be [user@]host[:port].');
  }
  return { shown: text, host, user, port };
}

/** @throws {InvalidArgumentError} */
export function parsePort(text: string): number {
  if (/^\d{1,5}$/.test(text) && isPort(Number(text))) return Number(text);
  throw new InvalidArgumentError('It must be a port, 1 to 65535.');
}

function isPort(port: number): boolean {
  return port >= 1 && port <= 65_535;
}

/** Returns the arguments for ssh to run a command on a host. Without a command it opens a shell. */
export function sshCommandArguments(
  options: SshOptions,
  { host, port, flags, command }: SshLogin,
): string[] {
  const proxy =
    options.tunnel === undefined
      ? []
      : ['-o', `ProxyCommand=${proxyCommand(options.tunnel, options)}`];
  const own = sshHostArguments({ port, user: null }, options);
  return [...own, ...flags, ...proxy, '--', host, ...command];
}

interface SshLogin {
  readonly host: string;
  readonly port: number | null;
  /** Options that are passed to ssh unchanged. */
  readonly flags: readonly string[];
  readonly command: readonly string[];
}

/** Returns the options of ssh that apply to one host. ssh does not pass them on to a jump host. */
export function sshHostArguments(
  { user, port }: Pick<SshDestination, 'user' | 'port'>,
  options: SshOptions,
): string[] {
  const name = user ?? options.sshUsername;
  const { sshTimeout } = options;
  return [
    ...(name === undefined ? [] : ['-l', name]),
    ...(port === null ? [] : ['-p', String(port)]),
    ...(sshTimeout === undefined ? [] : ['-o', `ConnectTimeout=${Math.ceil(sshTimeout)}`]),
    ...(options.isUnattended === true ? ['-o', 'BatchMode=yes'] : []),
    ...hostKeyArguments(options),
  ];
}

function hostKeyArguments({ strictHostKeyChecking, knownHostsFile }: SshOptions): string[] {
  if (strictHostKeyChecking === false) {
    const files = ['UserKnownHostsFile=/dev/null', 'GlobalKnownHostsFile=/dev/null'];
    // Without this, ssh reports for each connection that it has added the key to /dev/null.
    return ['StrictHostKeyChecking=no', ...files, 'LogLevel=ERROR'].flatMap((each) => ['-o', each]);
  }
  if (knownHostsFile === undefined) return [];
  // ssh would split an unquoted name at its blanks.
  return ['-o', `UserKnownHostsFile="${knownHostsFile}"`];
}

/**
 * Returns the command with which ssh connects through the tunnel. `-J` is not used, because ssh
 * does not pass these options on to a jump host.
 */
function proxyCommand(tunnel: SshDestination, options: SshOptions): string {
  const quote = (word: string): string => shellQuote(word).replaceAll('%', '%%');
  const own = sshHostArguments(tunnel, options).map(quote);
  return ['ssh', ...own, '-W', "'[%h]:%p'", '--', quote(tunnel.host)].join(' ');
}

/** Quotes a word for any shell. */
export function shellQuote(word: string): string {
  return /^[\w@+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", String.raw`'\''`)}'`;
}

function parseSwitch(text: string): boolean {
  try {
    return parseBooleanOption('It', text);
  } catch {
    throw new InvalidArgumentError('It must be true or false.');
  }
}
