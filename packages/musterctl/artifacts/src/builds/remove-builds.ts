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

/** A machine has one cache for a project's command, and another one for its images. */
type Cache = Pick<BuilderSpec, 'machine' | 'image'>;

const imageBuilder = { authFile: null };

/**
 * Cancels the builds of a destroyed project, and removes their caches. The project is gone by now, so a
 * failure is only a warning.
 */
export async function removeBuilds(context: Context, project: string): Promise<void> {
  await cancelBuilds(context, project);
  const caches = await findCaches(context.client, project).catch((error: unknown) => {
    warn(context, `what builds of ${project} have left is not removed`, error);
    return [];
  });
  await emptyCaches(context, project, caches);
}

/**
 * Removes what builds have left of a project that was never deployed. A failed build stores no
 * output that names its machine, so this also looks where the project's next build would run.
 * @returns the host names of the machines that had a cache
 */
export async function removeUndeployedBuilds(context: Context, project: string): Promise<string[]> {
  const { client } = context;
  await cancelBuilds(context, project);
  const found = await Promise.all([findCaches(client, project), findNextCaches(client, project)]);
  const byId = new Map(found.flat().map((each) => [`${each.machine.id} ${!each.image}`, each]));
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
  caches: readonly Cache[],
): Promise<string[]> {
  const [host, reporter] = [clientBuilderHost(context.client), terminalReporter(context.terminal)];
  const emptied: string[] = [];
  for (const cache of caches) {
    const { hostname } = cache.machine;
    await runInterruptibly(async (signal) => {
      try {
        if (await emptyCache({ host, reporter, signal }, project, cache)) emptied.push(hostname);
      } catch (error) {
        const directory = buildCacheDirectoryOf(project, cache.image !== undefined);
        warn(context, `${directory} stays on ${hostname}`, error);
      }
    });
  }
  return [...new Set(emptied)];
}

/** @returns whether there was a cache */
async function emptyCache(
  context: BuilderContext,
  project: string,
  cache: Cache,
): Promise<boolean> {
  const limits = await context.host.buildLimits(project);
  if (cache.image && limits !== null) throw new CommandFailedError('only an admin can empty it');
  const memoryBytes = Math.min(cleanerMemoryBytes, limits?.memoryBytes ?? Infinity);
  const spec = { ...cleaner, ...cache, project, memoryBytes, limits };
  const log = (line: string): void => context.reporter.print(line);
  const [reply] = await withBuilder(context, spec, log, (channel) => channel.request('clean', []));
  return reply === 'done';
}

async function findCaches(client: ApiClient, project: string): Promise<Cache[]> {
  // A musterd that is too old for bundles has never built.
  const stored = await client.bundles().catch(nullOnErrorCode('older-version'));
  const hashes = new Set(stored?.trees.flatMap(hashesOf));
  if (hashes.size === 0) return [];
  return (await client.machines())
    .flatMap((machine): Cache[] => [{ machine }, { machine, image: imageBuilder }])
    .filter(({ machine, image }) => hashes.has(machineMark(project, machine, image !== undefined)));
}

async function findNextCaches(client: ApiClient, project: string): Promise<Cache[]> {
  const machines = await client.machines();
  const limits = await clientBuilderHost(client).buildLimits(project);
  const architectures = new Set(machines.flatMap(({ architecture }) => architecture ?? []));
  const kinds = limits === null ? [undefined, imageBuilder] : [undefined];
  return [...architectures].flatMap((architecture) =>
    kinds.flatMap((image) => {
      const needs = { project, architecture, memoryBytes: null, limits, image };
      try {
        return { machine: chooseBuildMachine(machines, needs, new Map()).machine, image };
      } catch (error) {
        if (error instanceof CommandFailedError) return [];
        throw error;
      }
    }),
  );
}
