import { ApiError } from '@muster/client';
import type { ApiClient, JournalOptions } from '@muster/client';
import { InvalidArgumentError } from 'commander';
import type { Command } from 'commander';
import { parseCount } from '../../args/number-values.ts';
import type { Context } from '../../connection/context.ts';
import { InterruptedError, OperationError } from '../../args/errors.ts';
import { findMachine, machineWords } from '../../connection/find-machine.ts';
import { followJournal } from '../../connection/follow-journal.ts';
import { formatTable } from '../../output/table.ts';
import { unitNameOf } from '../../directory/file-names.ts';
import { untilInterrupted } from '../../progress/until-interrupted.ts';

interface Options extends Omit<JournalOptions, 'lines'> {
  readonly lines?: number | 'all';
}

/** The default number of lines without --grep. */
const fewLines = 10;

export function addJournal(program: Command, context: Context): void {
  program
    .command('journal')
    .description('show the journal of a unit, from the machine that has it')
    .argument('<unit>', 'name of a unit')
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
      `ask this machine, even if another one has the unit: ${machineWords}`,
    )
    .action((argument: string, options: Options) =>
      showJournal(context, unitNameOf(argument), options),
    );
}

async function showJournal(
  { terminal, programName, connect }: Context,
  unit: string,
  options: Options,
): Promise<void> {
  const client = connect();
  const { machine, lines, ...texts } = options;
  const query: JournalOptions = {
    ...texts,
    ...(machine === undefined ? {} : { machine: await findMachine(client, machine) }),
    lines: lines === 'all' ? null : (lines ?? (texts.grep === undefined ? fewLines : null)),
  };
  try {
    const isInterrupted = await untilInterrupted(async (signal) => {
      if (query.follow === true) return followJournal(client, terminal, { unit, query, signal });
      for await (const piece of client.journal(unit, query, signal)) await terminal.write(piece);
    });
    if (isInterrupted && query.follow !== true) throw new InterruptedError('interrupted');
  } catch (error) {
    if (error instanceof ApiError && error.code === 'several-machines') {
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

/** Lists the machines that the user can choose from. */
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
