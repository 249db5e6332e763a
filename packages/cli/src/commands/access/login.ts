import path from 'node:path';
import { InvalidArgumentError, Option } from 'commander';
import type { Command } from 'commander';
import {
  findServerAcceptingCertificate,
  joinCluster,
  urlOfAddress,
  WrongClusterError,
} from '@muster/client';
import { InvalidInputError } from '@muster/core';
import { createKey, splitJoinToken, describeRole } from '@muster/trust';
import { CommandFailedError, UsageError } from '../../args/errors.ts';
import { readTokenArgument } from '../../args/read-secret.ts';
import type { CommandContext } from '../../connection/context.ts';
import { localApiSocket } from '../../connection/endpoint-option.ts';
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
} from '../../connection/logins.ts';
import { escapeControls } from '../../output/plain-text.ts';
import { formatLocalDate } from '../../output/time-text.ts';

interface LoginOptions {
  readonly cluster?: string;
  readonly directory?: string;
  readonly name?: string;
  readonly timeout?: number;
}

export function addLoginCommand(program: Command, context: CommandContext): void {
  program
    .command('login')
    .description('get a certificate for a cluster, to use it from this computer')
    .argument('<address>', 'HOST[:PORT] of a server, or several separated by commas')
    .argument(
      '[token]',
      'from "token create"; - reads it from standard input; without one, an existing login gets the address',
    )
    .option('--name <name>', 'the name of the cluster on this computer', parseName)
    .addOption(
      new Option('--directory <dir>', 'write the files there, for a program').conflicts('name'),
    )
    .action(async (address: string, word: string | undefined, _: unknown, command: Command) => {
      if (command.optsWithGlobals()['tunnel'] !== undefined)
        context.terminal.printError('warning: login does not use --tunnel, and connects directly');
      const token = word === undefined ? null : await readTokenArgument(word);
      const addresses = address.split(',');
      try {
        if (token === null) await readdress(context, addresses, command.optsWithGlobals());
        else await login(context, { addresses, token }, command.optsWithGlobals());
      } catch (cause) {
        if (cause instanceof InvalidInputError) throw new UsageError(cause.message, { cause });
        if (cause instanceof WrongClusterError)
          throw new CommandFailedError(cause.message, { cause });
        throw cause;
      }
    });
}

async function login(
  { terminal, environment }: CommandContext,
  { addresses, token }: { readonly addresses: readonly string[]; readonly token: string },
  { directory, name, timeout = 30 }: LoginOptions,
): Promise<void> {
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
  const credentials = await joinCluster({ addresses, token, key, timeoutMs: timeout * 1000 });
  // The server chooses the cluster name, so it may be invalid or clash with an existing login.
  const own = clusterNamePattern.test(credentials.cluster) ? credentials.cluster : 'cluster';
  const isFree = wanted !== null || !hasOtherClusterKeys(place(own), fingerprint);
  const cluster = name ?? (isFree ? own : `${own}-${fingerprint.slice(0, 8)}`);
  writeLogin(wanted ?? place(cluster), credentials, { key, urls });
  if (directory === undefined) selectCluster(cluster, environment);
  const who = escapeControls(`${credentials.name} (${describeRole(credentials)})`);
  const until = formatLocalDate(credentials.expiresAt);
  terminal.print(`Logged in to cluster ${cluster} as ${who}, until ${until}.`);
  if (directory !== undefined) terminal.print(`ca.pem, cert.pem and key.pem are in ${directory}.`);
  else if (localApiSocket() !== null) {
    terminal.printError(
      `This machine's musterd is asked first, unless you add --cluster ${cluster}.`,
    );
  }
}

/** Updates the server addresses of the named login, or of the first login that they accept. */
async function readdress(
  { terminal, environment }: CommandContext,
  addresses: readonly string[],
  { directory, name, cluster }: LoginOptions,
): Promise<void> {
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
    const answer = await findServerAcceptingCertificate(addresses, { tls: found.tls, owner }).catch(
      (error: unknown) => {
        if (error instanceof WrongClusterError && !isLast) return null;
        throw error;
      },
    );
    if (answer === null) continue;
    const urls = addresses.map(urlOfAddress);
    writeLoginAddresses(found.directory, { servers: answer.servers, urls });
    if (all.has(candidate)) selectCluster(candidate, environment);
    return terminal.print(`The login ${candidate} uses ${answer.url} now.`);
  }
}

function parseName(text: string): string {
  if (clusterNamePattern.test(text)) return text;
  throw new InvalidArgumentError('It must be up to 100 letters, digits and _ . -');
}
