import type { Command } from 'commander';
import { ApiError } from '@muster/client/api-error';
import type { ApiClient } from '@muster/client/client';
import { forEachLimited } from '@muster/core/runtime/concurrency';
import { fallbackOnError } from '@muster/core/runtime/errors';
import { formatBytes } from '@muster/core/text/quantities';
import type { AbsentMachineBody, MachineBody, MachineUsageBody } from '@muster/protocol/bodies';
import { UsageError } from '@muster/cli-base/args/errors';
import { collectRepeatedOption } from '@muster/cli-base/args/option-values';
import { assertFreshResponse } from '@muster/cli-base/connection/api-errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { parseStateFilter, withStateFilterOption } from '../../lists/list-filters.ts';
import type { FilterOptions } from '../../lists/list-filters.ts';
import { chooseColumns, printList, withListOptions } from '../../lists/list.ts';
import type { Columns, ListOptions } from '../../lists/list.ts';
import { compareMachines, machineLabel } from '@muster/cli-base/output/machine-label';

interface Options extends ListOptions, FilterOptions {
  readonly metadata?: readonly string[];
}

export function defineListMachinesVerb(verb: Command, context: CommandContext): void {
  withStateFilterOption(withListOptions(verb, fields), states.join(' or '))
    .description('list the machines of the cluster')
    .option(
      '--metadata <key=value>',
      'only machines with this metadata; can be repeated',
      collectRepeatedOption,
    )
    .action(async (options: Options) => {
      const shown = chooseColumns(columnsFor(options), options, context.programName);
      const wanted = parseStateFilter(options, states);
      const metadata = readPairs(options.metadata ?? []);
      const client = context.connect();
      const { machines, absent } = await client.allMachines();
      const isTable = options.output === 'table' || options.output === 'wide';
      const showsAbsent =
        wanted === null ? isTable && context.programName === 'musterctl' : wanted.has('absent');
      const rows = [...machines, ...(showsAbsent ? absent : [])].sort(
        isTable ? compareMachines : byId,
      );
      const chosen = rows.filter(
        (machine) =>
          (wanted === null || statesOfMachine(machine).some((state) => wanted.has(state))) &&
          hasPairs(machine, metadata),
      );
      const needsUsage = isTable && shown.some((column) => column.startsWith('used-'));
      const usage = needsUsage ? await requestUsage(client, chosen.filter(isPresent)) : new Map();
      const shownStates =
        context.programName === 'musterctl'
          ? states.filter((state) => state !== 'present' && state !== 'away')
          : ['absent'];
      const columns = columnsFor(options, usage);
      // The column `state` is added if a machine has one of these states.
      const showsState = chosen.some((machine) => shownStates.includes(stateOf(machine)));
      const normal = showsState ? [...columns.normal, 'state'] : columns.normal;
      await printList(context, { ...columns, normal }, options, chosen);
      assertFreshResponse(context);
    });
}

/** A row of the list. An absent machine has only a few of the fields of a present one. */
type Row = MachineBody | AbsentMachineBody;

const byId = (a: Row, b: Row): number => (a.id < b.id ? -1 : 1);

type UsageById = ReadonlyMap<string, MachineUsageBody>;

const maxParallelRequests = 16;

/** Requests the resource usage from each machine. A machine that does not answer is left out. */
async function requestUsage(
  client: ApiClient,
  machines: readonly MachineBody[],
): Promise<UsageById> {
  const usage = new Map<string, MachineUsageBody>();
  await forEachLimited(machines, maxParallelRequests, async ({ id }) => {
    // A machine may have no API listener, or have just left.
    const used = await client.machineUse(id).catch(fallbackOnError(ApiError, null));
    if (used !== null) usage.set(id, used);
  });
  return usage;
}

function isPresent(machine: Row): machine is MachineBody {
  return 'hostname' in machine;
}

const fields = Object.keys(columnsFor({ output: 'table', legend: true }).cells);

const colours = {
  present: 'green',
  cordoned: 'yellow',
  draining: 'yellow',
  drained: 'yellow',
  rebooting: 'yellow',
  checking: 'yellow',
  away: 'yellow',
  absent: 'red',
} as const;

type State = keyof typeof colours;
const states = Object.keys(colours);

function stateOf(machine: Row): State {
  if (!isPresent(machine)) return 'absent';
  if (machine.awaySince !== null) return 'away';
  return taskStates(machine)[0] ?? (machine.cordon === null ? 'present' : 'cordoned');
}

/** Returns all --state values that match a machine, such as both `present` and `drained`. */
function statesOfMachine(machine: Row): State[] {
  if (!isPresent(machine)) return ['absent'];
  const state = machine.awaySince === null ? 'present' : 'away';
  const cordoned: State[] = machine.cordon === null ? [] : ['cordoned'];
  return [state, ...cordoned, ...taskStates(machine)];
}

/** Returns the --state value of a running drain or reboot. A reboot that still waits has none. */
function taskStates({ task }: MachineBody): State[] {
  return task === null || task.state === 'waiting' ? [] : [task.state];
}

/** Groups --metadata values by key. As with MachineMetadata=, any value of a key matches. */
function readPairs(pairs: readonly string[]): ReadonlyMap<string, ReadonlySet<string>> {
  const values = new Map<string, Set<string>>();
  for (const pair of pairs) {
    const equals = pair.indexOf('=');
    if (equals < 1) throw new UsageError(`--metadata "${pair}" must be of the form key=value`);
    const key = pair.slice(0, equals);
    values.set(key, (values.get(key) ?? new Set()).add(pair.slice(equals + 1)));
  }
  return values;
}

function hasPairs(machine: Row, wanted: ReadonlyMap<string, ReadonlySet<string>>): boolean {
  const metadata = isPresent(machine) ? machine.metadata : {};
  return [...wanted].every(([key, values]) => {
    const value = Object.hasOwn(metadata, key) ? metadata[key] : undefined;
    return value !== undefined && values.has(value);
  });
}

function columnsFor({ full }: ListOptions, usage: UsageById = new Map()): Columns<Row> {
  const ifPresent =
    (show: (machine: MachineBody) => string) =>
    (machine: Row): string =>
      isPresent(machine) ? show(machine) : '-';
  return {
    cells: {
      machine: ({ id }) => machineLabel(id, null, full === true),
      ip: ifPresent(({ address }) => address ?? '-'),
      metadata: ifPresent(({ metadata }) => metadataText(metadata)),
      hostname: ifPresent(({ hostname }) => hostname),
      state: (machine) => {
        const text = stateOf(machine);
        return { text, colour: colours[text] };
      },
      units: ({ units }) => String(units),
      cpus: ifPresent(({ capacity }) => String(capacity.cpus)),
      'promised-cpus': ifPresent(({ promised }) => cpusText(promised.cpus)),
      'used-cpus': ifPresent(({ id }) => cpusText(usage.get(id)?.cpus)),
      memory: ifPresent(({ capacity }) => `${(capacity.memoryBytes / 1024 ** 3).toFixed(1)}G`),
      'promised-memory': ifPresent(({ promised }) => bytesText(promised.memoryBytes)),
      'used-memory': ifPresent(({ id }) => bytesText(usage.get(id)?.memoryBytes)),
      disk: ifPresent(({ capacity }) => bytesText(capacity.diskBytes)),
      'promised-disk': ifPresent(({ promised }) => bytesText(promised.diskBytes)),
      'used-tasks': ifPresent(({ id }) => String(usage.get(id)?.tasks ?? '-')),
      version: ifPresent(({ version }) => version),
    },
    normal: ['machine', 'ip', 'metadata'],
    wide: [
      'machine',
      'ip',
      'hostname',
      'state',
      'units',
      'cpus',
      'promised-cpus',
      'used-cpus',
      'memory',
      'promised-memory',
      'used-memory',
      'version',
      'metadata',
    ],
    nameOf: ({ id }) => id,
  };
}

/** Rounds a number of CPUs to two decimals, or returns `-` if it is unknown. */
function cpusText(cpus: number | null | undefined): string {
  return cpus == null ? '-' : String(Math.round(cpus * 100) / 100);
}

function bytesText(bytes: number | null | undefined): string {
  return bytes == null ? '-' : formatBytes(bytes);
}

/** Formats metadata as `key=value`, sorted by key. */
function metadataText(metadata: Readonly<Record<string, string>>): string {
  const pairs = Object.entries(metadata).sort(([a], [b]) => (a < b ? -1 : 1));
  return pairs.length === 0 ? '-' : pairs.map(([key, value]) => `${key}=${value}`).join(',');
}
