import type { Command } from 'commander';
import { ApiError } from '@muster/client/api-error';
import type { ApiClient } from '@muster/client/client';
import { forEachLimited } from '@muster/core/runtime/concurrency';
import { escapeControls } from '@muster/core/text/printable';
import { formatBytes, pluralize } from '@muster/core/text/quantities';
import type { DiskFreedBody, DiskUsageBody } from '@muster/protocol/bodies';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { findMachineWithoutEtcd, machineArgHelp } from '@muster/cli-base/connection/find-machine';
import { withMachineLabels } from '@muster/cli-base/output/machine-label';
import { printData, textFormatOption } from '@muster/cli-base/output/print-data';
import type { OutputOptions } from '@muster/cli-base/output/print-data';
import { formatTable } from '@muster/cli-base/output/table';

interface Options extends OutputOptions {
  readonly free?: boolean;
}

interface MachineReport {
  readonly machine: string;
  readonly hostname: string;
  freed?: DiskFreedBody;
  disk?: DiskUsageBody;
  error?: { readonly code: string; readonly message: string };
}

const machinesAtOnce = 8;

export function defineDiskVerb(verb: Command, context: CommandContext): void {
  verb
    .description("show what uses the machines' disks, and free what can be made again")
    .argument('[machine...]', `only these machines: ${machineArgHelp}`)
    .option('--free', 'first remove caches, unused images, and old revisions of all projects')
    .addOption(textFormatOption())
    .action((names: string[], options: Options) => disk(context, names, options));
}

async function disk(
  { connect, terminal }: CommandContext,
  names: readonly string[],
  { free, output }: Options,
): Promise<void> {
  const client = connect();
  const failures: string[] = [];
  const machines = await chooseMachines(client, names, failures);
  const expired = free === true ? await expireRevisions(client, failures) : undefined;
  await forEachLimited(machines, machinesAtOnce, async (report) => {
    try {
      if (free === true) report.freed = await client.freeDisk(report.machine);
      report.disk = await client.diskUsage(report.machine);
    } catch (error) {
      if (!isPartialFailure(error)) throw error;
      report.error = { code: error.code, message: error.message };
    }
  });

  if (output === 'text') {
    const removed = (expired ?? []).map(
      ({ project, revisions }) =>
        `Removed ${pluralize(revisions.length, 'old revision')} of ${project}: ${revisions.join(', ')}`,
    );
    if (expired?.length === 0) removed.push('No old revision was removed.');
    const blocks = [removed, ...machines.map(reportLines)].filter(({ length }) => length > 0);
    const text = blocks.map((lines) => lines.map((line) => escapeControls(line)).join('\n'));
    if (text.length > 0) terminal.print(text.join('\n\n'));
  } else await printData(terminal, output, { expired, machines });

  failures.push(...machines.flatMap(failuresOf));
  for (const failure of failures) terminal.printError(escapeControls(`warning: ${failure}`));
  if (failures.length > 0) throw new CommandFailedError('the result is incomplete');
}

/** A missing right ends the command at once. */
function isPartialFailure(error: unknown): error is ApiError {
  return error instanceof ApiError && ![401, 403].includes(error.status);
}

/** A full disk may have stopped etcd, and then at least the machine that answers is shown. */
async function chooseMachines(
  client: ApiClient,
  names: readonly string[],
  failures: string[],
): Promise<MachineReport[]> {
  const self = await client.version();
  const known = await client.machineNames().catch((error: unknown) => {
    if (!isPartialFailure(error)) throw error;
    if (names.length === 0) failures.push(`the other machines are unknown: ${error.message}`);
    return null;
  });
  const members = known?.machines.filter(({ state }) => state !== 'former') ?? [];
  const hostnames = new Map(members.map(({ id, hostname, names }) => [id, hostname ?? names[0]]));
  hostnames.set(self.machine, self.hostname);

  const find = async (name: string): Promise<string> =>
    known === null && name === self.hostname ? self.machine : findMachineWithoutEtcd(client, name);
  const ids = names.length === 0 ? hostnames.keys() : new Set(await Promise.all(names.map(find)));
  return [...ids]
    .map((machine) => ({ machine, hostname: hostnames.get(machine) ?? machine }))
    .sort((a, b) => a.hostname.localeCompare(b.hostname, 'en', { numeric: true }));
}

/** The caches are freed even if this fails, because etcd may need that room to work again. */
async function expireRevisions(client: ApiClient, failures: string[]) {
  try {
    return (await client.expireOldRevisions()).projects;
  } catch (error) {
    if (!isPartialFailure(error)) throw error;
    failures.push(`old revisions may be left: ${error.message}`);
    return undefined;
  }
}

function reportLines({ hostname, freed, disk }: MachineReport): string[] {
  const lines = [];
  if (freed !== undefined) {
    const [caches, bundles] = [formatBytes(freed.cacheBytes), formatBytes(freed.bundleBytes)];
    lines.push(`${hostname}: freed ${caches} of caches and images, and ${bundles} of revisions`);
  }
  if (disk === undefined) return lines;

  const [free, total] = [formatBytes(disk.freeBytes, 'down'), formatBytes(disk.totalBytes)];
  const rows = disk.parts.map(({ kind, owner, bytes, path, isOnOtherDisk }) => [
    kind,
    owner ?? '-',
    bytes === null ? '?' : formatBytes(bytes),
    isOnOtherDisk === true ? `${path} (another disk)` : path,
  ]);
  return [
    ...lines,
    `${hostname}: ${free} of ${total} free, and the reserve is ${formatBytes(disk.reserveBytes)}`,
    ...formatTable(['KIND', 'OF', 'SIZE', 'PATH'], rows, false),
    ...disk.parts.flatMap(({ path, advice }) => (advice === undefined ? [] : `${path}: ${advice}`)),
    ...otherFilesLines(disk),
  ];
}

/** Says how to find what fills a disk if muster's own parts are the smaller share. */
function otherFilesLines({ path, totalBytes, freeBytes, parts }: DiskUsageBody): string[] {
  const here = parts.filter(({ isOnOtherDisk }) => isOnOtherDisk !== true);
  if (here.some(({ bytes }) => bytes === null)) return [];
  const listed = here.reduce((sum, { bytes }) => sum + (bytes ?? 0), 0);
  const other = totalBytes - freeBytes - listed;
  if (other <= listed) return [];
  const command = `du -xh -t 100M $(stat -c %m ${path}) | sort -h`;
  return [
    `Other files use about ${formatBytes(other)}. To find them, run there as root: ${command}`,
  ];
}

function failuresOf({ hostname, disk, error }: MachineReport): string[] {
  if (error !== undefined) return [`${hostname}: ${withMachineLabels(error.message)}`];
  return (disk?.parts ?? [])
    .filter(({ bytes }) => bytes === null)
    .map((part) => `${hostname}: cannot measure ${part.path} (${part.kind}): ${part.error}`);
}
