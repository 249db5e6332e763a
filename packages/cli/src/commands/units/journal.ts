import { InvalidArgumentError } from 'commander';
import type { Command } from 'commander';
import { ApiError } from '@muster/client';
import type { ApiClient, JournalOptions } from '@muster/client';
import { InterruptedError, OperationError, UsageError } from '../../args/errors.ts';
import { expandBraces } from '../../args/expand-braces.ts';
import { parseCount } from '../../args/option-values.ts';
import type { Context } from '../../connection/context.ts';
import { findMachine, machineArgHelp } from '../../connection/find-machine.ts';
import { followJournal } from '../../connection/follow-journal.ts';
import { isPattern, unitNameOf } from '../../directory/file-names.ts';
import { mergedJournalFormats } from '../../output/journal-lines.ts';
import { formatTable } from '../../output/table.ts';
import { untilInterrupted } from '../../progress/until-interrupted.ts';
import { showMergedJournal } from '../../units/merged-journal.ts';

interface Options extends Omit<JournalOptions, 'lines'> {
  readonly lines?: number | 'all';
  readonly project?: string;
  readonly merge?: boolean;
}

type Query = JournalOptions & { readonly lines: number | null };

/** The default number of lines without --grep. */
const fewLines = 10;

export function addJournalCommand(program: Command, context: Context): void {
  const isFleet = context.programName === 'fleetctl';
  const command = program
    .command('journal')
    .description('show the journal of units, from the machines that have them')
    .argument(
      isFleet ? '<unit>' : '[unit...]',
      isFleet ? 'name of a unit' : 'names or patterns of units',
    )
    .option(
      '-n, --lines <n>',
      `show the last n lines, or "all" (default: ${fewLines}; with --grep: all)`,
      parseLines,
    )
    .option('-f, --follow', 'keep printing new lines, until Ctrl-C')
    .option('--since <time>', 'only entries since this time, as in journalctl(1)')
    .option('--until <time>', 'only entries until this time, as in journalctl(1)')
    .option('-g, --grep <pattern>', 'only messages that match, as in journalctl(1)')
    .option('-o, --output <format>', 'output format, as in journalctl(1)', parseFormat, 'short')
    .option(
      '--machine <machine>',
      `ask this machine, even if another one has the unit: ${machineArgHelp}`,
    )
    .action((args: string | string[], options: Options) =>
      showJournal(context, typeof args === 'string' ? [args] : args.flatMap(expandBraces), options),
    );
  if (isFleet) return;
  command
    .option('--project <name>', 'the units of this project')
    .option('--merge', 'for one unit: add the lines from its earlier machines');
}

async function showJournal(
  context: Context,
  args: readonly string[],
  options: Options,
): Promise<void> {
  const { machine, lines, project, merge = false, ...texts } = options;
  if (args.length === 0 && project === undefined)
    throw new UsageError('name a unit, a pattern or --project');
  const units = args.map((argument) => (isPattern(argument) ? argument : unitNameOf(argument)));
  const client = context.connect();
  const query: Query = {
    ...texts,
    ...(machine === undefined ? {} : { machine: await findMachine(client, machine) }),
    lines: lines === 'all' ? null : (lines ?? (texts.grep === undefined ? fewLines : null)),
  };
  const isMerged = merge || project !== undefined || args.length > 1 || args.some(isPattern);
  if (!isMerged || context.programName === 'fleetctl')
    return showOne(context, units[0] ?? '', query);
  const selection = { units, ...(project === undefined ? {} : { project }) };
  const blocker = await showMerged(context, selection, query);
  if (blocker !== null) throw blocker;
}

/** Shows a merged journal and returns null, or returns the reason why merging is impossible. */
async function showMerged(
  context: Context,
  selection: { readonly units: readonly string[]; readonly project?: string },
  { output: format = 'short', ...query }: Query,
): Promise<Error | null> {
  if (!mergedJournalFormats.includes(format)) {
    return new UsageError(
      `a merged journal has no format ${format}; use one of ${mergedJournalFormats.join(', ')}`,
    );
  }
  const request = { ...selection, ...query };
  try {
    const isInterrupted = await untilInterrupted((signal) =>
      showMergedJournal(context, { request, format, signal }),
    );
    if (isInterrupted && query.follow !== true) throw new InterruptedError('interrupted');
    return null;
  } catch (error) {
    if (!(error instanceof ApiError) || error.code !== 'no-such-path') throw error;
    return new OperationError(
      'this musterd is too old to merge journals; upgrade it, or name one unit',
    );
  }
}

async function showOne(context: Context, unit: string, query: Query): Promise<void> {
  const client = context.connect();
  const { terminal, programName } = context;
  try {
    const isInterrupted = await untilInterrupted(async (signal) => {
      if (query.follow === true) return followJournal(client, terminal, { unit, query, signal });
      for await (const piece of client.journal(unit, query, signal)) await terminal.write(piece);
    });
    if (isInterrupted && query.follow !== true) throw new InterruptedError('interrupted');
  } catch (error) {
    if (error instanceof ApiError && error.code === 'several-machines') {
      const mayMerge = programName === 'musterctl';
      if (mayMerge && (await showMerged(context, { units: [unit] }, query)) === null) return;
      throw new OperationError(await chooseOne(client, unit), { cause: error });
    }
    throw programName === 'fleetctl' ? inFleetsWords(error, unit) : error;
  }
}

function inFleetsWords(error: unknown, name: string): unknown {
  if (!(error instanceof ApiError)) return error;
  switch (error.code) {
    case 'not-found':
      return new OperationError(`Unit ${name} does not exist.`, { cause: error });
    case 'not-placed':
      return new OperationError(`Unit ${name} does not appear to be running.`, { cause: error });
    default:
      return error;
  }
}

/** Builds the error message that lists a unit's machines, so that the user can pick one. */
async function chooseOne(client: ApiClient, unit: string): Promise<string> {
  const [detail, machines] = await Promise.all([client.unit(unit), client.machines()]);
  const ids = (detail?.machines ?? []).map(({ machine }) => machine);
  const known = new Map(machines.map((machine) => [machine.id, machine]));
  const rows = ids.map((id) => {
    const machine = known.get(id);
    return ['', id, machine?.hostname ?? '(absent)', machine?.address ?? ''];
  });
  const list = formatTable(null, rows, false).join('\n');
  return `unit ${unit} is on ${ids.length} machines, choose one with --machine:\n${list}`;
}

function parseLines(text: string): Options['lines'] {
  return text === 'all' ? text : parseCount(text);
}

function parseFormat(text: string): string {
  if (/^[a-z][a-z-]*$/.test(text)) return text;
  throw new InvalidArgumentError('It must be an output format of journalctl(1).');
}
