import { Option } from 'commander';
import type { Command } from 'commander';
import { ApiError } from '@muster/client/api-error';
import { UnreachableError } from '@muster/client/endpoint';
import type { RestoreStatusBody } from '@muster/protocol/bodies';
import { UsageError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { localApiSocket } from '@muster/cli-base/connection/endpoint-option';
import type { EndpointOptions } from '@muster/cli-base/connection/endpoint-option';
import { selectedCluster } from '@muster/cli-base/connection/logins';
import { spawnMusterdSetup } from '@muster/cli-base/connection/run-setup';
import { yesOption } from '@muster/cli-base/output/confirm';
import { textFormatOption } from '@muster/cli-base/output/print-data';
import { acceptRestore } from '../../servers/accept-restore.ts';
import type { AcceptRestoreOptions } from '../../servers/accept-restore.ts';

export function defineAcceptRestoreVerb(verb: Command, context: CommandContext): void {
  verb
    .description('resume scheduling after a restore, and list the unmanaged units')
    .argument('[unit...]', 'with --replace: unmanaged units, patterns or secrets (default: all)')
    .option('--save <directory>', 'write out the files of the unmanaged units')
    .option('--replace', 'stop unmanaged units, or revert them to the backup')
    .addOption(new Option('--dry-run', 'only say what would happen').conflicts('save'))
    .addOption(yesOption())
    .addOption(textFormatOption())
    .action((units: string[]) => accept(context, units, verb));
}

async function accept(
  context: CommandContext,
  units: readonly string[],
  command: Command,
): Promise<void> {
  const options = { ...command.optsWithGlobals<AcceptRestoreOptions & EndpointOptions>(), units };
  const { save, replace, dryRun = false, output } = options;
  if (save === '') throw new UsageError('--save needs the name of a directory');
  if (units.length > 0 && replace === undefined)
    throw new UsageError('units can only be named with --replace');
  let body: RestoreStatusBody;
  try {
    body = await context.connect().restore();
  } catch (error) {
    const isUntrusted = error instanceof ApiError && error.code === 'store-untrusted';
    const isStopped = error instanceof UnreachableError && process.getuid?.() === 0;
    const isPlain = save === undefined && replace === undefined && output === 'text';
    if (!(isUntrusted || isStopped) || !isPlain || !asksThisMachine(context, options)) throw error;
    return spawnMusterdSetup(context, command, { verb: 'accept', isDryRun: dryRun });
  }
  return acceptRestore(context, body, options);
}

/** Checks that the target is the local API, as a remote error must not trigger a local accept. */
function asksThisMachine(
  { environment }: CommandContext,
  { endpoint, tunnel, cluster }: EndpointOptions,
): boolean {
  if (tunnel !== undefined || cluster !== undefined) return false;
  if (endpoint !== undefined) return endpoint === localApiSocket();
  return localApiSocket() !== null || selectedCluster(environment) === null;
}
