import { InvalidArgumentError } from 'commander';
import type { Command } from 'commander';
import type { InitRequest } from '@muster/core/interfaces/setup';
import { parseTimeSpan } from '@muster/core/text/time-span';
import { readTokenArgument } from '@muster/cli-base/args/read-secret';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { spawnMusterdSetup } from '@muster/cli-base/connection/run-setup';
import { yesOption } from '@muster/cli-base/output/confirm';
import { textFormatOption } from '@muster/cli-base/output/print-data';

export function defineInitVerb(verb: Command, context: CommandContext): void {
  verb
    .addOption(textFormatOption())
    .description('make this machine a cluster')
    .option('--address <ip>', 'the address at which other machines reach this one')
    .option('--etcd <urls>', 'use an etcd that you operate')
    .option('--etcd-ca <file>', 'the CA certificate of that etcd (PEM)')
    .option('--etcd-cert <file>', "this machine's certificate for that etcd (PEM)")
    .option('--etcd-key <file>', 'the key of that certificate (PEM)')
    .action((options: Omit<InitRequest, 'verb'>) =>
      spawnMusterdSetup(context, verb, { ...options, verb: 'init' }),
    );
}

interface JoinOptions extends Omit<InitRequest, 'verb' | 'etcd'> {
  /** How long to retry while no server responds, in ms. */
  readonly wait?: number;
}

export function defineJoinVerb(verb: Command, context: CommandContext): void {
  verb
    .addOption(textFormatOption())
    .description('add this machine to a cluster, or bring it back')
    .argument('<address>', 'a server of the cluster, or several separated by commas')
    .argument(
      '[token]',
      'for a server or a worker; - reads it from standard input; not needed if the cluster knows this machine',
    )
    .option('--address <ip>', 'the address at which other machines reach this one')
    .option('--wait <time>', 'keep retrying while no server responds, such as 10m', parseWait)
    .option('--etcd-ca <file>', 'the CA of your own etcd (default: as on the server)')
    .option('--etcd-cert <file>', 'its client certificate (default: as on the server)')
    .option('--etcd-key <file>', 'its client key (default: as on the server)')
    .addOption(yesOption())
    .action(async (servers: string, token: string | undefined, options: JoinOptions) => {
      const { wait = 0, ...rest } = options;
      await spawnMusterdSetup(context, verb, {
        ...rest,
        verb: 'join',
        servers: servers.split(','),
        token: token === undefined ? null : await readTokenArgument(token),
        waitMs: wait,
      });
    });
}

function parseWait(text: string): number {
  const ms = parseTimeSpan(text);
  if (ms === null) throw new InvalidArgumentError('It must be a time such as 90s or 10m.');
  return Math.min(ms, Number.MAX_SAFE_INTEGER);
}

interface LeaveOptions {
  readonly force?: boolean;
  readonly withoutData?: boolean;
  readonly yes?: boolean;
  readonly dryRun?: boolean;
}

export function defineLeaveVerb(verb: Command, context: CommandContext): void {
  verb
    .addOption(textFormatOption())
    .description('move the units of this machine away, and take it out of its cluster')
    .option('--force', 'leave even if the cluster does not respond, or units cannot move')
    .option('--without-data', 'leave even if stateful units have their data here')
    .option('--dry-run', 'only say what would happen')
    .addOption(yesOption())
    .action(({ force = false, withoutData = false, dryRun = false, yes = false }: LeaveOptions) =>
      spawnMusterdSetup(context, verb, {
        verb: 'leave',
        isForced: force,
        isDryRun: dryRun,
        canPrompt: context.terminal.canPrompt && !yes,
        leavesData: withoutData,
      }),
    );
}
