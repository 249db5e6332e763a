import { isUnitGlob, unitNameOf } from '@muster/project-files/directory/file-names';
import { InvalidArgumentError } from 'commander';
import type { Command } from 'commander';
import { ApiError, nullOnErrorCode } from '@muster/client/api-error';
import type { ApiClient } from '@muster/client/client';
import type { EventsQuery } from '@muster/client/read-events';
import { streamEventsWithRetry } from '@muster/client/resume-events';
import { conditionOf, isServing } from '@muster/core/status/condition';
import { compileGlob, escapeGlob } from '@muster/core/text/glob';
import { eventTypes } from '@muster/protocol/schemas/event';
import type { EventBody } from '@muster/protocol/schemas/event';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { expandBraces } from '@muster/cli-base/args/expand-braces';
import {
  collectRepeatedOption,
  parseCount,
  parseSeconds,
} from '@muster/cli-base/args/option-values';
import { isUnavailableError } from '@muster/cli-base/connection/api-errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { findMachine } from '@muster/cli-base/connection/find-machine';
import { hostNameRefresher, hostNameUse } from '@muster/cli-base/connection/host-names';
import { withHostNamesForShortIds } from '@muster/cli-base/output/machine-label';
import { outputOption } from '@muster/cli-base/output/print-data';
import { paintCell } from '@muster/cli-base/output/table';
import type { TableCell } from '@muster/cli-base/output/table';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { formatLocalIso } from '@muster/cli-base/output/time-text';
import { runInterruptibly } from '@muster/cli-base/progress/until-interrupted';
import { lookUpGroupNames } from '../units/group-names.ts';

interface Options {
  readonly follow?: boolean;
  readonly after?: string;
  readonly since?: number;
  readonly lines?: number;
  readonly machine?: readonly string[];
  readonly type?: readonly string[];
  readonly output: 'text' | 'json';
}

export function defineEventsVerb(verb: Command, context: CommandContext): void {
  verb
    .description('show what happened, who asked for it, and why')
    .argument('[unit...]', 'only these projects, templates, or names or patterns of units')
    .option('-f, --follow', 'keep printing new events, until Ctrl-C')
    .option('-n, --lines <n>', 'show only the last n events', parseCount)
    .option('--since <time>', 'hide events known to be older than this, such as 10m', parseSeconds)
    .option('--after <id>', 'start after this event id or etcd revision', parseId)
    .option(
      '--machine <machine>',
      'only events of this machine; can be repeated',
      collectRepeatedOption,
    )
    .option('--type <type>', 'only events of this type; can be repeated', collectTypes)
    .addOption(outputOption(['text', 'json'], 'output format; json prints one object per line'))
    .action(async (args: string[], options: Options) => {
      const client = context.connect();
      const names = await lookUpGroupNames(client, args);
      const projects = names.filter(({ kind }) => kind === 'project').map(({ name }) => name);
      // The arguments themselves stay, because one may be the name of a destroyed unit.
      const words = [...args.flatMap(expandBraces), ...names.flatMap(({ patterns }) => patterns)];
      const units = [...new Set(words)].flatMap(patternsFor);
      // musterd cannot select the events of a project, so `eventFilter` does.
      const query = await queryFor(client, projects.length > 0 ? [] : units, options);
      const isWanted = eventFilter(client, projects, units, options);
      const { terminal } = context;
      const showsNames = options.output === 'text' && hostNameUse(context, 'events', []) !== null;
      const readNames = showsNames ? hostNameRefresher('everywhere') : null;
      const showing = { client, query, isWanted, options, terminal, readNames };
      await runInterruptibly((signal) => show({ ...showing, signal }), options);
    });
}

async function queryFor(
  client: ApiClient,
  units: readonly string[],
  options: Options,
): Promise<EventsQuery> {
  const machines: string[] = [];
  for (const machine of options.machine ?? []) machines.push(await findMachine(client, machine));
  const { since, after = since === undefined ? undefined : '0' } = options;
  return {
    units,
    machines,
    types: options.type ?? [],
    ...(after === undefined ? {} : { after }),
  };
}

/** Converts a unit argument to globs. As in the list verbs, `.service` may be omitted. */
function patternsFor(argument: string): string[] {
  return isUnitGlob(argument)
    ? [argument, `${argument}.service`]
    : [escapeGlob(unitNameOf(argument))];
}

/** Returns the filter for projects and --since. It has to see all events in order. */
function eventFilter(
  client: ApiClient,
  projects: readonly string[],
  units: readonly string[],
  { since }: Options,
): (event: EventBody) => Promise<boolean> {
  const globs = units.map(compileGlob);
  const from = since === undefined ? 0 : Date.now() - since * 1000;
  const deployed = new Set<string>();
  const unread = new Set<string>();
  return async ({ type, time, unit, details }) => {
    const project = projects.find((name) => 'project' in details && details.project === name);
    // A deploy can add units while the events are followed, or destroy some.
    if (project !== undefined && type === 'rollout-begun') unread.add(project);
    for (const name of unread) {
      try {
        const rollout = await client.rollout(name).catch(nullOnErrorCode('not-found'));
        for (const each of rollout?.units ?? []) deployed.add(each.unit);
        unread.delete(name);
      } catch (error) {
        // The read is repeated at the next event.
        if (!isUnavailableError(error)) throw error;
      }
    }
    if (time !== null && time < from) return false;
    if (projects.length === 0 || project !== undefined) return true;
    return unit !== null && (deployed.has(unit) || globs.some((glob) => glob.matches(unit)));
  };
}

interface ShowOptions {
  readonly client: ApiClient;
  readonly query: EventsQuery;
  readonly isWanted: (event: EventBody) => Promise<boolean>;
  readonly options: Options;
  readonly terminal: Terminal;
  /** Null if machines are shown by their ids. */
  readonly readNames: ((client: ApiClient) => Promise<void>) | null;
  readonly signal: AbortSignal;
}

/** Prints the events. For --lines, it has to read all stored events first to find the last ones. */
async function show(showOptions: ShowOptions): Promise<void> {
  const { client, terminal, options, readNames } = showOptions;
  const { follow = false, lines, output } = options;
  const printEvent = async (event: EventBody): Promise<void> => {
    await readNames?.(client);
    const text = output === 'json' ? JSON.stringify(event) : eventLine(event, terminal.hasColour);
    return terminal.write(Buffer.from(`${text}\n`));
  };
  if (lines === undefined) {
    await read(showOptions, { follow }, printEvent);
    return;
  }
  let last: EventBody[] = [];
  const after = await read(showOptions, { follow: false }, async (event) => {
    last.push(event);
    if (last.length >= 2 * lines) last = last.slice(last.length - lines);
  });
  for (const event of lines === 0 ? [] : last.slice(-lines)) await printEvent(event);
  if (follow && after !== null) await read(showOptions, { after, follow }, printEvent);
}

/** Streams events to `onEvent`, and returns the last id, or null if interrupted before any. */
async function read(
  { client, query, isWanted, terminal, signal }: ShowOptions,
  range: Pick<EventsQuery, 'after' | 'follow'>,
  onEvent: (event: EventBody) => Promise<void>,
): Promise<string | null> {
  let lastId: string | null = null;
  const fullQuery = { ...query, ...range };
  const lines = streamEventsWithRetry(client.events, fullQuery, {
    signal,
    onInterruption: (error) => terminal.printError(`${error.message}; trying again`),
    onResumption: () => terminal.printError('connected again; nothing was missed'),
  });
  try {
    for await (const line of lines) {
      lastId = line.id;
      if (line.type === 'event' && (await isWanted(line.event))) await onEvent(line.event);
    }
  } catch (error) {
    if (!(error instanceof ApiError) || error.oldest === null) throw error;
    const message = `${error.message}; --after ${error.oldest} shows what came then`;
    throw new CommandFailedError(message, { cause: error });
  }
  return lastId;
}

function parseId(text: string): string {
  if (/^\d{1,16}(?:\.\d{1,9})?$/.test(text)) return text;
  throw new InvalidArgumentError('It must be a revision or the id of an event.');
}

function collectTypes(text: string, before: readonly string[] = []): string[] {
  const types = text.split(',');
  const invalid = types.find((type) => !eventTypes.some((known) => known === type));
  if (invalid === undefined) return [...before, ...types];
  throw new InvalidArgumentError(`"${invalid}" is none of ${eventTypes.join(', ')}.`);
}

const timeWidth = '2006-01-02T15:04:05.000+01:00'.length;
const typeWidth = 'metadata-changed'.length;

/** Formats an event as one line: local time, type and text. */
function eventLine(event: EventBody, hasColour: boolean): string {
  const time = event.time === null ? '-' : formatLocalIso(event.time);
  const type = paintCell(typeCell(event), typeWidth, hasColour);
  return `${time.padEnd(timeWidth)}  ${type}  ${withHostNamesForShortIds(event.text)}`;
}

const colours: Readonly<Partial<Record<EventBody['type'], 'red' | 'yellow' | 'green'>>> = {
  'machine-left': 'red',
  'record-corrupt': 'red',
  'unit-unhealthy': 'red',
  'change-failed': 'red',
  'change-rolled-back': 'yellow',
  'unit-healthy': 'green',
  'machine-away': 'yellow',
  'leader-lost': 'yellow',
};

function typeCell(event: EventBody): TableCell {
  const text = event.type;
  if (event.type !== 'unit-state') {
    const colour = colours[event.type];
    return colour === undefined ? text : { text, colour };
  }
  const { to } = event.details;
  if (to !== null && conditionOf(to, null) === 'failed') return { text, colour: 'red' };
  return isServing(to) ? { text, colour: 'green' } : text;
}
