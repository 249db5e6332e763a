import { InvalidArgumentError } from 'commander';
import type { Command } from 'commander';
import { projectNamePrefix } from '@muster/core/confinement/ownership';
import { formatPortSpan } from '@muster/core/confinement/sandbox';
import type { PortSpan } from '@muster/core/model/limits';
import { hostInEnvironment } from '@muster/core/model/route';
import { shortList } from '@muster/core/text/first-few';
import { escapeControls } from '@muster/core/text/printable';
import {
  formatBytes,
  canonicalSize,
  parseByteAmount,
  parseMilliCpus,
} from '@muster/core/text/quantities';
import type { ProjectLimitsBody, LimitsRequest, LimitsWrittenBody } from '@muster/protocol/bodies';
import { UsageError } from '@muster/cli-base/args/errors';
import { parseCount } from '@muster/cli-base/args/option-values';
import { assertFreshResponse } from '@muster/cli-base/connection/api-errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { printList, withListOptions } from '../../lists/list.ts';
import type { Columns, ListOptions } from '../../lists/list.ts';
import { textFormatOption } from '@muster/cli-base/output/print-data';
import { ageText } from '@muster/cli-base/output/time-text';

type Row = ProjectLimitsBody['limits'][number];

export interface LimitOptions extends Omit<LimitsRequest, 'memoryBytes' | 'milliCpus' | 'connect'> {
  readonly connect?: PortSpan[] | 'any';
  readonly memory?: number;
  readonly disk?: number | 'any';
  readonly cpus?: number;
}

const leading = ['project', 'memory', 'cpus', 'units', 'ports'];
const columns: Columns<Row> = {
  cells: {
    project: ({ project }) => project,
    memory: ({ used, memoryBytes }) =>
      `${formatBytes(used.memoryBytes)}/${formatBytes(memoryBytes)}`,
    cpus: ({ used, milliCpus }) => `${used.milliCpus / 1000}/${milliCpus / 1000}`,
    disk: ({ used, diskBytes }) =>
      `${formatBytes(used.diskBytes ?? 0)}/${diskBytes === undefined ? 'any' : formatBytes(diskBytes)}`,
    units: ({ used, units }) => `${used.units}/${units}`,
    ports: ({ ports }) => ports.map(formatPortSpan).join() || '-',
    connect: ({ connect }) =>
      connect === undefined ? 'any' : connect.map(formatPortSpan).join() || 'none',
    hosts: ({ hosts, previewHosts }) =>
      (previewHosts?.map((host) => hostInEnvironment('pr*', host)) ?? hosts).join() || '-',
    machines: ({ machines }) => escapeControls(machines.join()) || '-',
    age: ({ appliedAt = null }) => ageText(appliedAt, Date.now()),
    denied: ({ denyAddresses }) => denyAddresses.join() || '-',
  },
  normal: [...leading, 'connect'],
  wide: [...leading, 'hosts', 'machines', 'denied', 'connect', 'disk', 'age'],
  nameOf: ({ project }) => project,
};

export function defineLimitsVerb(limits: Command, context: CommandContext): void {
  const { connect, printResult } = context;
  limits.description('show or set the quotas and other limits of projects');
  withListOptions(limits.command('list', { isDefault: true }), columns.wide)
    .description('list the sandboxed projects, and their use of the quota')
    .action(async (options: ListOptions) => {
      const body = await connect().limits();
      const hasDisk = body.limits.some(({ diskBytes }) => diskBytes !== undefined);
      const hasPreviews = body.limits.some(({ pool }) => pool !== undefined);
      const normal = [
        ...columns.normal,
        ...(hasDisk ? ['disk'] : []),
        ...(hasPreviews ? ['age'] : []),
      ];
      await printList(context, { ...columns, normal }, options, body.limits);
      const removals = body.limits
        .filter(({ isBeingRemoved }) => isBeingRemoved)
        .map(
          ({ project }) =>
            `${project} is not removed yet: "musterctl preview remove ${project}" says why`,
        );
      warn(context, [...removals, ...machineWarnings(body.limits)]);
      assertFreshResponse(context);
    });
  withLimitOptions(limits.command('set'))
    .description('give a project a quota and a sandbox, or change its limits')
    .argument('<project>', 'its name, which is also the prefix of its units')
    .action((project: string, options: LimitOptions) => set(context, project, options));
  limits
    .command('remove')
    .description('remove the limits of a project without units and deployers')
    .argument('<project>', 'its name')
    .addOption(textFormatOption())
    .action(async (project: string) => {
      const body = await connect().removeLimits(project);
      await printResult(body, `Project ${project} has no limits any more.`);
    });
}

export function withLimitOptions(command: Command): Command {
  return command
    .option('--memory <size>', 'quota for the sum of MemoryMax=', parseSize)
    .option('--cpus <number>', 'quota for the sum of CPUQuota=; 1 is 100%', parseCpus)
    .option('--disk <size>', 'quota for the sum of DiskMax=, or any (initially)', (text) =>
      text === 'any' ? text : parseSize(text),
    )
    .option('--units <count>', 'quota for the number of units, without templates', parseCount)
    .option('--ports <list>', 'its ports, such as 8000-8099,5432', addPorts)
    .option(
      '--connect <list>',
      'other ports that it may reach, none (initially) or any',
      addConnect,
    )
    .option('--hosts <list>', 'the hosts that Route= may name', addWords)
    .option('--machines <condition>', 'as in MachineMetadata=; can be repeated', addCondition)
    .option('--deny-addresses <list>', 'as in IPAddressDeny= (initially: cloud metadata)', addWords)
    .option('--force', 'accept limits that stop running units or close their ports')
    .addOption(textFormatOption());
}

export function limitsRequestOf(options: LimitOptions): LimitsRequest {
  const { memory, cpus, units, ports, hosts, machines, denyAddresses, force } = options;
  const reached = options.connect === 'any' ? null : options.connect;
  const lists = { ports, hosts, machines, denyAddresses };
  const diskBytes = options.disk === 'any' ? null : options.disk;
  const all = {
    memoryBytes: memory,
    milliCpus: cpus,
    diskBytes,
    units,
    ...lists,
    connect: reached,
  };
  const given = Object.entries(all).filter(([, value]) => value !== undefined);
  return { ...Object.fromEntries(given), ...(force && { force }) };
}

async function set(context: CommandContext, project: string, options: LimitOptions): Promise<void> {
  const request = limitsRequestOf(options);
  if (Object.keys(request).every((key) => key === 'force'))
    throw new UsageError('say what to set, as in --memory 8G --cpus 4 --units 20');
  const body = await context.connect().setLimits(project, request);
  const isolation =
    body.limits?.connect?.length === 0
      ? '\nOn the machines it reaches only its own ports, DNS and the proxy. --connect opens others.'
      : '';
  const text =
    body.limits?.previewHosts === undefined
      ? `Project ${project} is sandboxed. Its names begin with ${projectNamePrefix(project)}.${isolation}`
      : `The limits of ${project} and its previews are set.`;
  await context.printResult(body, text);
  printLimitsWarnings(context, body);
}

export function printLimitsWarnings(context: CommandContext, body: LimitsWrittenBody): void {
  warn(context, [...body.warnings, ...machineWarnings(body.limits === null ? [] : [body.limits])]);
}

function warn({ terminal }: CommandContext, warnings: readonly string[]): void {
  for (const warning of warnings) terminal.printError(escapeControls(`warning: ${warning}`));
}

function machineWarnings(rows: readonly Row[]): string[] {
  const warnings = rows
    .filter((row) => row.eligibleMachines === 0 && !row.withoutIsolation?.length)
    .map(
      ({ project }) =>
        `no present machine can run the units of ${project}: it has to match --machines, and have systemd 249 or later`,
    );
  for (const { project, withoutIsolation: machines = [] } of rows) {
    for (const [reason, same] of Map.groupBy(machines, (machine) => machine.reason)) {
      const hostnames = shortList(same.map(({ hostname }) => hostname).sort(), 10);
      warnings.push(`${project} gets no units on ${hostnames}: ${reason}`);
    }
  }
  const names = new Set(
    rows.flatMap((row) => row.withoutPortFilter.map(({ hostname }) => hostname)),
  );
  if (names.size === 0) return warnings;
  return [
    ...warnings,
    `systemd ignores SocketBindDeny= on ${shortList([...names].sort(), 10)}, so a sandboxed program there can take the ports of others`,
  ];
}

function parseSize(text: string): number {
  const amount = parseByteAmount(canonicalSize(text));
  if (amount?.type === 'count' && (amount.count === 0 || amount.count >= 1024 ** 2))
    return amount.count;
  throw new InvalidArgumentError('Give a size such as 512M or 8G.');
}

function parseCpus(text: string): number {
  const milliCpus = parseMilliCpus(text);
  if (milliCpus !== null) return milliCpus;
  throw new InvalidArgumentError('Give a number such as 4 or 0.5.');
}

function addWords(text: string, before: readonly string[] = []): string[] {
  return [...before, ...text.split(/[\s,]+/).filter((word) => word !== '')];
}

/** Collects --machines values unsplit, because a condition such as `zone in (a, b)` has commas. */
function addCondition(text: string, before: readonly string[] = []): string[] {
  return [...before, text.trim()].filter((condition) => condition !== '');
}

function addPorts(text: string, before: readonly PortSpan[] = []): PortSpan[] {
  const spans = addWords(text).map((word) => {
    const [, first, last = first] = /^(\d+)(?:-(\d+))?$/.exec(word) ?? [];
    const span = { first: Number(first), last: Number(last) };
    if (span.first <= span.last && span.last <= 65_535) return span;
    throw new InvalidArgumentError('Give ports up to 65535, or ranges such as 8000-8099.');
  });
  return [...before, ...spans];
}

function addConnect(text: string, before?: PortSpan[] | 'any'): PortSpan[] | 'any' {
  const isWord = text === 'any' || text === 'none';
  if (before !== undefined && (isWord || before === 'any' || before.length === 0))
    throw new InvalidArgumentError('Give either ports, or none, or any.');
  if (isWord) return text === 'any' ? text : [];
  if (/^[\d\s,-]*\d[\s,]*$/.test(text)) return addPorts(text, before);
  throw new InvalidArgumentError('Give ports such as 5432,8000-8099, or none, or any.');
}
