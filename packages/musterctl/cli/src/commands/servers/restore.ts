import { resolve } from 'node:path';
import type { Command } from 'commander';
import type { RecoverRequest, RestoreRequest } from '@muster/core/interfaces/setup';
import { UsageError } from '@muster/cli-base/args/errors';
import { collectRepeatedOption } from '@muster/cli-base/args/option-values';
import { addTrialOptions, trialRequestOf } from '@muster/cli-base/args/trial-options';
import type { TrialOptions } from '@muster/cli-base/args/trial-options';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { spawnMusterdSetup } from '@muster/cli-base/connection/run-setup';
import { yesOption } from '@muster/cli-base/output/confirm';
import { textFormatOption } from '@muster/cli-base/output/print-data';

interface Options extends TrialOptions {
  readonly address?: string;
  readonly force?: boolean;
  readonly newKeys?: true;
  readonly identity?: readonly string[];
  readonly revoke?: readonly string[];
  readonly dryRun?: boolean;
}

const addressHelp = 'the address at which other machines reach this one';
const newKeysHelp = 'replace the certificate authorities, which ends all logins and tokens';

export function defineRestoreVerb(verb: Command, context: CommandContext): void {
  verb
    .addOption(textFormatOption())
    .description('make this machine the only server, with the data of a backup')
    .argument('<file>', 'a backup, or a snapshot of etcd')
    .option(
      '--identity <file>',
      'a file with the secret key of age that opens the backup',
      (file: string, before?: readonly string[]) => [...(before ?? []), resolve(file)],
    )
    .option(
      '--revoke <name>',
      'revoke a login or machine of the backup before the API opens',
      collectRepeatedOption,
    )
    .option('--dry-run', 'only check the backup and list its contents')
    .option('--force', 'restore even if the cluster has a majority')
    .option('--new-keys', newKeysHelp)
    .option('--address <ip>', addressHelp)
    .addOption(yesOption())
    .action((file: string, options: Options) =>
      spawnMusterdSetup(context, verb, {
        ...shared(options),
        ...trialOf(options),
        verb: 'restore',
        file: resolve(file),
        identityFiles: options.identity ?? [],
        revoke: options.revoke ?? [],
        isDryRun: options.dryRun ?? false,
      }),
    );
  addTrialOptions(verb);
}

function trialOf(options: Options): Pick<RestoreRequest, 'trial'> {
  const trial = trialRequestOf(options);
  if (trial === null) return {};
  if (options.force || options.newKeys || options.revoke)
    throw new UsageError(
      'a test restore has its own keys and leaves production alone, so it takes no --force, --new-keys or --revoke',
    );
  return { trial };
}

export function defineRecoverVerb(verb: Command, context: CommandContext): void {
  verb
    .addOption(textFormatOption())
    .description('make this server the only one, with its own data')
    .option('--force', 'recover even if the cluster has a majority, or another server newer data')
    .option('--new-keys', newKeysHelp)
    .option('--address <ip>', addressHelp)
    .addOption(yesOption())
    .action((options: Options) =>
      spawnMusterdSetup(context, verb, { ...shared(options), verb: 'recover' }),
    );
}

function shared({ address, force = false, newKeys }: Options): Omit<RecoverRequest, 'verb'> {
  return {
    ...(address === undefined ? {} : { address }),
    ...(newKeys && { hasNewKeys: true }),
    isForced: force,
  };
}
