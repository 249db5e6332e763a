import { setTimeout as sleep } from 'node:timers/promises';
import { isUnitGlob, unitNameOf } from '@muster/project-files/directory/file-names';
import { Option } from 'commander';
import type { Command } from 'commander';
import type { ApiClient } from '@muster/client/client';
import { usageBetweenSamples, usageSampleCacheMs } from '@muster/core/model/usage';
import type { CopyUsage } from '@muster/core/model/usage';
import { quadletUnitName } from '@muster/core/quadlet/file-names';
import { escapeControls } from '@muster/core/text/printable';
import { formatBytes, pluralize } from '@muster/core/text/quantities';
import type { UsageBody, UsageQuery } from '@muster/protocol/bodies';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { isUnavailableError } from '@muster/cli-base/connection/api-errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { withMachineOption } from '@muster/cli-base/connection/find-machine';
import { fetchMachinesForList } from '../../lists/list-filters.ts';
import type { FilterOptions } from '../../lists/list-filters.ts';
import { printList, tableLines, withListOptions } from '../../lists/list.ts';
import type { Columns, ListOptions } from '../../lists/list.ts';
import type { LiveScreen } from '@muster/cli-base/output/live-screen';
import { machineLabel } from '@muster/cli-base/output/machine-label';
import { untilInterrupted } from '@muster/cli-base/progress/until-interrupted';
import { lookUpGroupNames } from '../../units/group-names.ts';
import { filterByUnit, selectUnits } from '../../units/select-units.ts';

interface Options extends ListOptions, FilterOptions {
  readonly project?: string;
  readonly sort: UsageSortKey;
  readonly once?: boolean;
}

const refreshMs = 2000;
/** The pause before the second sample. It outlasts the machines' cache of the first sample. */
const firstPauseMs = usageSampleCacheMs + 100;
/** The most unit names that `GET /v1/use` accepts. With more, all units are requested. */
const maxNames = 20;

export function defineTopVerb(verb: Command, context: CommandContext): void {
  const command = withListOptions(verb, usageColumns(false).wide);
  withMachineOption(command, 'only units on this machine (repeatable)')
    .description('show the resource usage of units: CPU, memory and I/O')
    .argument('[unit...]', 'only these projects, templates, or names or patterns of units')
    .option('--project <name>', 'only units of this project')
    .addOption(new Option('--sort <column>', 'sort by this').choices(usageSortKeys).default('cpu'))
    .option('--once', 'print one table, also on a terminal')
    .action((args: string[], options: Options) => top(context, args, options));
}

async function top(
  context: CommandContext,
  args: readonly string[],
  options: Options,
): Promise<void> {
  const client = context.connect();
  const names = (await lookUpGroupNames(client, args))
    .flatMap(({ patterns }) => patterns)
    .map((word) => (isUnitGlob(word) ? word : unitNameOf(word)));
  const query = await queryOf(client, names, options);
  const read = (signal?: AbortSignal) => client.use(query, signal);
  const columnsOf = (copies: readonly CopyUsage[]) => usageColumns(options.full === true, copies);
  const copiesOf = (before: UsageBody, after: UsageBody): CopyUsage[] => {
    const copies = usageBetweenSamples(before.machines, after.machines);
    const chosen = filterByUnit(names, copies, ({ unit }) => unit);
    return sortUsageRows(chosen, options.sort);
  };
  const first = await read();
  await assertKnown(client, names, first);
  const isLive = options.once !== true && ['table', 'wide'].includes(options.output);
  const screen = isLive ? context.terminal.openScreen() : null;
  if (screen !== null) {
    const linesOf = (before: UsageBody, after: UsageBody): string[] => {
      const copies = copiesOf(before, after);
      const { header, rows } = tableLines(context, columnsOf(copies), options, copies);
      // Warnings come first, because the screen cuts off the end of a long table.
      return [...missingUsageWarnings(after, 3), ...header, ...rows];
    };
    await untilInterrupted((signal) => refresh(screen, { first, read, linesOf }, signal)).finally(
      () => screen.close(),
    );
    return;
  }
  if (first.machines.length > 0) await sleep(firstPauseMs);
  const second = first.machines.length > 0 ? await read() : first;
  const copies = copiesOf(first, second);
  await printList(context, columnsOf(copies), options, copies);
  for (const line of missingUsageWarnings(second)) context.terminal.printError(line);
  if (second.missing.length > 0) {
    const machines = pluralize(second.missing.length, 'machine');
    throw new CommandFailedError(`the units of ${machines} are missing`);
  }
}

async function queryOf(client: ApiClient, names: string[], options: Options): Promise<UsageQuery> {
  const { chosenIds } = await fetchMachinesForList(client, false, options);
  const units = names.flatMap((name) =>
    isUnitGlob(name) ? [name, quadletUnitName(name) ?? `${name}.service`] : [name],
  );
  return {
    ...(units.length === 0 || units.length > maxNames ? {} : { unit: units.join() }),
    ...(options.project === undefined ? {} : { project: options.project }),
    ...(chosenIds === null ? {} : { machine: [...chosenIds].join() }),
  };
}

/** Rejects unknown names. Only names missing from the sample are looked up, as that needs etcd. */
async function assertKnown(client: ApiClient, names: string[], round: UsageBody): Promise<void> {
  const seen = round.machines.flatMap(({ units }) => units.map(({ unit }) => ({ name: unit })));
  const unseen = selectUnits(names, seen).missing;
  if (unseen.length === 0) return;
  const [unknown] = selectUnits(unseen, await client.units()).missing;
  if (unknown !== undefined) throw new CommandFailedError(`no unit matches "${unknown}"`);
}

interface Rounds {
  readonly first: UsageBody;
  readonly read: (signal: AbortSignal) => Promise<UsageBody>;
  readonly linesOf: (before: UsageBody, after: UsageBody) => readonly string[];
}

/** Redraws until aborted. Each pause is at least as long as the request, to limit the load. */
async function refresh(
  screen: LiveScreen,
  { first, read, linesOf }: Rounds,
  signal: AbortSignal,
): Promise<void> {
  let last = first;
  let lines = linesOf(first, first);
  screen.draw(lines);
  await sleep(firstPauseMs, undefined, { signal });
  while (!signal.aborted) {
    const began = performance.now();
    try {
      const next = await read(signal);
      lines = linesOf(last, next);
      last = next;
      screen.draw(lines);
    } catch (error) {
      if (signal.aborted || !isUnavailableError(error)) throw error;
      screen.draw([`These figures are old: ${error.message}; trying again`, ...lines]);
    }
    await sleep(Math.max(refreshMs, performance.now() - began), undefined, { signal });
  }
}

const figures = {
  cpu: 'cpus',
  memory: 'memoryBytes',
  limit: 'memoryMaxBytes',
  tasks: 'tasks',
  read: 'readBytesPerSecond',
  write: 'writtenBytesPerSecond',
  oom: 'oomKills',
} as const;

type UsageSortKey = 'unit' | 'machine' | keyof typeof figures;
const usageSortKeys = ['unit', 'machine', ...Object.keys(figures)];

/** Sorts the rows of `top`. Numeric columns are descending, with unmeasured values last. */
function sortUsageRows(copies: readonly CopyUsage[], order: UsageSortKey): CopyUsage[] {
  const { compare } = new Intl.Collator('en', { numeric: true });
  const label = ({ machine }: CopyUsage): string => machineLabel(machine);
  const first = (a: CopyUsage, b: CopyUsage): number => {
    if (order === 'unit') return 0;
    if (order === 'machine') return compare(label(a), label(b));
    return (b[figures[order]] ?? -1) - (a[figures[order]] ?? -1);
  };
  return copies.toSorted(
    (a, b) => first(a, b) || compare(a.unit, b.unit) || compare(label(a), label(b)),
  );
}

const size = (bytes: number | null): string =>
  bytes === null ? '-' : formatBytes(Math.round(bytes));

function usageColumns(isFull: boolean, copies: readonly CopyUsage[] = []): Columns<CopyUsage> {
  const cells: Columns<CopyUsage>['cells'] = {
    unit: ({ unit }) => escapeControls(unit),
    machine: ({ machine }) => machineLabel(machine, null, isFull),
    cpu: ({ cpus }) => (cpus === null ? '-' : `${Math.round(cpus * 100)}%`),
    memory: ({ memoryBytes }) => size(memoryBytes),
    limit: ({ memoryMaxBytes }) => size(memoryMaxBytes),
    tasks: ({ tasks }) => String(tasks ?? '-'),
    'read/s': ({ readBytesPerSecond }) => size(readBytesPerSecond),
    'write/s': ({ writtenBytesPerSecond }) => size(writtenBytesPerSecond),
    oom: ({ oomKills }) => {
      const text = String(oomKills ?? '-');
      return (oomKills ?? 0) > 0 ? { text, colour: 'red' } : text;
    },
    disk: ({ disk }) => (disk ? `${size(disk.usedBytes)}/${size(disk.maxBytes)}` : '-'),
  };
  const names = Object.keys(cells);
  const normal = copies.some(({ disk }) => disk) ? names : names.slice(0, -1);
  return { cells, normal, wide: names, nameOf: ({ unit }) => escapeControls(unit) };
}

/** Warns of machines that reported no usage, with at most `most` lines per error code. */
function missingUsageWarnings({ missing }: UsageBody, most = Infinity): string[] {
  return [...Map.groupBy(missing, ({ code }) => code).values()].flatMap((same) => [
    ...same
      .slice(0, most)
      .map(({ machine, why }) => `warning: ${machineLabel(machine)} ${escapeControls(why)}`),
    ...(same.length > most ? [`warning: the same for ${same.length - most} more`] : []),
  ]);
}
