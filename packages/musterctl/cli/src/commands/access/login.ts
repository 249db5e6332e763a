import { InvalidArgumentError, Option } from 'commander';
import type { Command } from 'commander';
import { urlOfAddress, WrongClusterError } from '@muster/client/join-cluster';
import { InvalidInputError } from '@muster/core/runtime/errors';
import { CommandFailedError, UsageError } from '@muster/cli-base/args/errors';
import { readTokenArgument } from '@muster/cli-base/args/read-secret';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { logIn, readdressLogin } from '@muster/cli-base/connection/log-in';
import type { LoginOptions } from '@muster/cli-base/connection/log-in';
import { clusterNamePattern } from '@muster/cli-base/connection/logins';

export function defineLoginVerb(verb: Command, context: CommandContext): void {
  verb
    .description('get a certificate for a cluster, to use it from this computer')
    .argument('<address>', 'HOST[:PORT] of a server, or several separated by commas')
    .argument(
      '[token]',
      'from "token create"; - reads it from standard input; without one, an existing login gets the address',
    )
    .option('--name <name>', 'the name of the cluster on this computer', parseClusterName)
    .addOption(
      new Option('--directory <dir>', 'write the files there, for a program').conflicts('name'),
    )
    .action(async (address: string, word: string | undefined) => {
      const options = verb.optsWithGlobals<LoginOptions>();
      const token = word === undefined ? null : await readTokenArgument(word);
      const [addresses, host] = [address.split(','), options.tunnel];
      try {
        const tunnels = host ? addresses.map((each) => ({ host, url: urlOfAddress(each) })) : [];
        if (token === null) await readdressLogin(context, { addresses, tunnels }, options);
        else await logIn(context, { addresses, tunnels, token }, options);
      } catch (cause) {
        if (cause instanceof InvalidInputError) throw new UsageError(cause.message, { cause });
        if (cause instanceof WrongClusterError)
          throw new CommandFailedError(cause.message, { cause });
        throw cause;
      }
    });
}

export function parseClusterName(text: string): string {
  if (clusterNamePattern.test(text)) return text;
  throw new InvalidArgumentError('It must be up to 100 letters, digits and _ . -');
}
