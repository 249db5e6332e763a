import type { Command } from 'commander';
import { credentialNameProblem } from '@muster/core/model/credential';
import { escapeControls } from '@muster/core/text/printable';
import type {
  CredentialListBody,
  CredentialRestartsBody,
  CredentialWrittenBody,
} from '@muster/protocol/bodies';
import { UsageError } from '@muster/cli-base/args/errors';
import { readSecret } from '@muster/cli-base/args/read-secret';
import { assertFreshResponse } from '@muster/cli-base/connection/api-errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { printList, withListOptions } from '../lists/list.ts';
import type { Columns, ListOptions } from '../lists/list.ts';
import { foldInstanceNames } from '@muster/cli-base/output/fold-names';
import { textFormatOption } from '@muster/cli-base/output/print-data';
import { formatLocalDateTime } from '@muster/cli-base/output/time-text';
import type { WaitOptions } from '@muster/cli-base/progress/poll-operation';
import { waitForProxies } from '@muster/cli-base/progress/wait-for-proxies';
import { awaitCredentialRestarts } from '@muster/cli-base/progress/wait-for-restarts';
import { findAwaitedOwnService } from '@muster/cli-base/progress/waiting-units';
import { unitsOfThisProcess } from '../units/own-units.ts';

interface SetOptions extends WaitOptions {
  readonly restart: boolean;
  readonly force?: boolean;
  readonly allowEmpty?: boolean;
  readonly discardPrevious?: boolean;
}

interface UndoOptions extends WaitOptions {
  readonly force?: boolean;
}

const fields = ['name', 'bytes', 'set', 'by', 'units'];
const columns: Columns<CredentialListBody['credentials'][number]> = {
  cells: {
    name: ({ name }) => name,
    bytes: ({ size }) => String(size),
    set: ({ origin }) => (origin.at === undefined ? '-' : formatLocalDateTime(origin.at)),
    by: ({ origin }) => escapeControls(origin.by),
    units: ({ units }) => foldInstanceNames(units).join(' ') || '-',
  },
  normal: fields,
  wide: fields,
  nameOf: ({ name }) => name,
};

export function defineCredentialVerb(credential: Command, context: CommandContext): void {
  const { connect, printResult } = context;
  credential.alias('secret').description('manage secrets for units');
  credential
    .command('set')
    .description('store a value, and restart the units that load it')
    .argument('<name>', 'as in LoadCredential= or Secret=')
    .argument('[file]', 'the file with the value (default: standard input)')
    .option('--no-restart', 'units get the value at their next start')
    .option('--no-block', 'do not wait for the restarts')
    .option('--allow-empty', 'accept an empty value')
    .option('--force', 'accept a .env that is encrypted, or that systemd would log')
    .option('--discard-previous', 'do not keep the present value for a rollback, as after a leak')
    .addOption(textFormatOption())
    .action((name: string, file: string | undefined, options: SetOptions) =>
      set(context, options, checkedName(name), file),
    );
  credential
    .command('undo')
    .description('bring the previous value back, and restart the units that load it')
    .argument('<name>', 'name of a secret')
    .option('--force', 'retry a value that was rolled back, or that systemd would log')
    .option('--no-block', 'do not wait for the restarts')
    .addOption(textFormatOption())
    .action((name: string, options: UndoOptions) => undo(context, options, checkedName(name)));
  credential
    .command('discard')
    .description('remove the previous value, so that it cannot come back')
    .argument('<name>', 'name of a secret')
    .addOption(textFormatOption())
    .action(async (name: string) => {
      const done = await connect().discardPreviousValue(checkedName(name));
      await printResult(done, `No previous value of ${name} is kept.`);
    });
  withListOptions(credential.command('list'), fields)
    .description('list the secrets, without their values')
    .action(async (options: ListOptions) => {
      const { credentials } = await connect().credentials();
      await printList(context, columns, options, credentials);
      assertFreshResponse(context);
    });
  credential
    .command('remove')
    .description('remove a secret that no unit names')
    .argument('<name>', 'name of a secret')
    .addOption(textFormatOption())
    .action(async (name: string) => {
      const removed = await connect().removeCredential(checkedName(name));
      await printResult(removed, `${name} is removed.`);
    });
}

/** Validates a credential name. A mistyped `NAME=VALUE` is neither echoed nor sent to the API. */
function checkedName(name: string): string {
  const problem = name.includes('=')
    ? 'give only the name: the value comes from a file or from standard input'
    : credentialNameProblem(name);
  if (problem !== null) throw new UsageError(escapeControls(problem));
  return name;
}

async function set(
  context: CommandContext,
  options: SetOptions,
  name: string,
  file = '-',
): Promise<void> {
  const { restart, allowEmpty, discardPrevious, force } = options;
  const client = context.connect();
  const value = await readSecret(name, file);
  // If the program that feeds the pipe fails, its empty output must not erase a password.
  if (value.length === 0 && allowEmpty !== true) {
    throw new UsageError(
      `the value of ${name} is empty, and was not stored: say --allow-empty if you mean it`,
    );
  }
  const how = {
    restart,
    ...(discardPrevious && { keepPrevious: false as const }),
    ...(force && { force }),
  };
  const written = await client.setCredential(name, value, how);
  await followCredentialValue(context, options, written);
}

async function undo(context: CommandContext, options: UndoOptions, name: string): Promise<void> {
  const written = await context.connect().undoCredential(name, options.force ?? false);
  if (written.result !== 'unchanged')
    return followCredentialValue(context, { ...options, restart: true }, written);
  const text = `${name} is rolled back already. --force tries the value that has failed again.`;
  await context.printResult(written, text);
}

/** Reports a stored credential, and waits for the restarts or proxy reloads that it causes. */
export async function followCredentialValue(
  { terminal, connect, printResult, printText: print }: CommandContext,
  { restart, block, timeout }: SetOptions,
  written: CredentialWrittenBody,
): Promise<void> {
  const [client, { name }] = [connect(), written];
  for (const warning of written.warnings ?? [])
    terminal.printError(`warning: ${escapeControls(warning)}`);
  await printResult(written);
  const own = unitsOfThisProcess();
  const ask = async () => {
    const restarts = await client.credentialRestarts(name, written.revision);
    return { ...restarts, copies: restarts.copies.filter(({ unit }) => !own.has(unit)) };
  };
  const waiting = { revision: written.revision, ask, print, terminal, timeout };
  const { copies, proxy } = await client.credentialRestarts(name, written.revision);
  const awaitRestarts = async (): Promise<void> => {
    const units = copies.map(({ unit }) => unit).filter((unit) => !own.has(unit));
    if (!restart || !block || units.length === 0) return;
    const job = await findAwaitedOwnService(client, own, units);
    if (job === null) return awaitCredentialRestarts(waiting);
    print(`Not waiting for the restarts, because they wait for ${job}, which runs this command.`);
  };

  if (proxy !== undefined) {
    print(`${name} ${written.result === 'unchanged' ? 'has this value already' : 'is stored'}.`);
    if (block || proxy.unused !== null) await waitForProxies(name, waiting);
    // Units may load the password file of a route as well.
    return awaitRestarts();
  }
  if (written.result === 'unchanged') {
    print(`${name} has this value already.`);
    if (!copies.some(({ state }) => state === 'waiting' || state === 'stuck')) return;
  } else print(`${name} is stored. ${effect(copies, restart)}`);
  await awaitRestarts();
}

function effect(copies: CredentialRestartsBody['copies'], restart: boolean): string {
  const units = new Set(copies.map(({ unit }) => unit)).size;
  if (units === 0) return 'No unit loads it.';
  if (restart && copies.every(({ isOnce }) => isOnce))
    return units === 1 ? '1 unit loads it.' : `${units} units load it.`;
  if (restart && copies.some(({ isOnce }) => isOnce))
    return `${units} units load it. Those without Once=yes are restarted, one at a time`;
  if (units === 1)
    return restart ? '1 unit loads it and is restarted' : '1 unit gets it at its next start.';
  return restart
    ? `${units} units load it and are restarted, one at a time`
    : `${units} units get it at their next start.`;
}
