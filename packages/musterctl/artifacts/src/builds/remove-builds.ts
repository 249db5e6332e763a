import { chooseBuildMachine } from '@muster/builds/choose-machine';
import { hashesOf, machineMark } from '@muster/builds/output-marks';
import { withBuilder } from '@muster/builds/run-builder';
import type { BuilderContext, BuilderSpec } from '@muster/builds/run-builder';
import { nullOnErrorCode } from '@muster/client';
import type { ApiClient } from '@muster/client';
import { escapeControls, messageOf } from '@muster/core';
import { buildCacheDirectoryOf } from '@muster/core/confinement';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { withHostNames } from '@muster/cli-base/output/machine-label';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { runInterruptibly } from '@muster/cli-base/progress/until-interrupted';
import { clientBuilderHost, terminalReporter } from './client-build-host.ts';

const cleanerMemoryBytes = 256 * 1024 ** 2;
const cleaner = { timeoutMs: 60_000, files: [], hiddenVariables: null };

interface Context {
  readonly client: ApiClient;
  readonly terminal: Terminal;
}

type Machine = BuilderSpec['machine'];

/**
 * Cancels the builds of a destroyed project, and removes their caches. The project is gone by now, so a
 * failure is only a warning.
 */
export async function removeBuilds(context: Context, project: string): Promise<void> {
  await cancelBuilds(context, project);
  const machines = await findMachinesWithCache(context.client, project).catch((error: unknown) => {
    warn(context, `what builds of ${project} have left is not removed`, error);
    return [];
  });
  await emptyCaches(context, project, machines);
}

/**
 * Removes what builds have left of a project that was never deployed. A failed build stores no
 * output that names its machine, so this also looks where the project's next build would run.
 * @returns the host names of the machines that had a cache
 */
export async function removeUndeployedBuilds(context: Context, project: string): Promise<string[]> {
  const { client } = context;
  await cancelBuilds(context, project);
  const found = await Promise.all([
    findMachinesWithCache(client, project),
    findNextBuildMachines(client, project),
  ]);
  const byId = new Map(found.flat().map((machine) => [machine.id, machine]));
  return emptyCaches(context, project, [...byId.values()]);
}

async function cancelBuilds(context: Context, project: string): Promise<void> {
  try {
    const [silent] = (await context.client.cancelBuilds(project))?.unreachable ?? [];
    if (silent !== undefined) throw new Error(withHostNames(`machine ${silent} does not answer`));
  } catch (error) {
    warn(context, `a build of ${project} may go on`, error);
  }
}

function warn({ terminal }: Context, what: string, error: unknown): void {
  terminal.printError(escapeControls(`warning: ${what}: ${messageOf(error)}`));
}

/** @returns the host names of the machines that had a cache */
async function emptyCaches(
  context: Context,
  project: string,
  machines: readonly Machine[],
): Promise<string[]> {
  const [host, reporter] = [clientBuilderHost(context.client), terminalReporter(context.terminal)];
  const emptied: string[] = [];
  for (const machine of machines) {
    await runInterruptibly(async (signal) => {
      try {
        if (await emptyCache({ host, reporter, signal }, project, machine))
          emptied.push(machine.hostname);
      } catch (error) {
        warn(context, `${buildCacheDirectoryOf(project)} stays on ${machine.hostname}`, error);
      }
    });
  }
  return emptied;
}

/** @returns whether there was a cache */
async function emptyCache(
  context: BuilderContext,
  project: string,
  machine: Machine,
): Promise<boolean> {
  const limits = await context.host.buildLimits(project);
  const memoryBytes = Math.min(cleanerMemoryBytes, limits?.memoryBytes ?? Infinity);
  const spec = { ...cleaner, project, machine, memoryBytes, limits };
  const log = (line: string): void => context.reporter.print(line);
  const [reply] = await withBuilder(context, spec, log, (channel) => channel.request('clean', []));
  return reply === 'done';
}

async function findMachinesWithCache(client: ApiClient, project: string) {
  // A musterd that is too old for bundles has never built.
  const stored = await client.bundles().catch(nullOnErrorCode('older-version'));
  const hashes = new Set(stored?.trees.flatMap(hashesOf));
  if (hashes.size === 0) return [];
  return (await client.machines()).filter((machine) => hashes.has(machineMark(project, machine)));
}

async function findNextBuildMachines(client: ApiClient, project: string): Promise<Machine[]> {
  const machines = await client.machines();
  const limits = await clientBuilderHost(client).buildLimits(project);
  const architectures = new Set(machines.flatMap(({ architecture }) => architecture ?? []));
  return [...architectures].flatMap((architecture) => {
    const needs = { project, architecture, memoryBytes: null, limits };
    try {
      return [chooseBuildMachine(machines, needs, new Map()).machine];
    } catch (error) {
      if (error instanceof CommandFailedError) return [];
      throw error;
    }
  });
}
