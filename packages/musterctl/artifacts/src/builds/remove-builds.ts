import { nullOnErrorCode } from '@muster/client';
import type { ApiClient } from '@muster/client';
import { escapeControls, messageOf } from '@muster/core';
import { buildCacheDirectoryOf } from '@muster/core/confinement';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { runInterruptibly } from '@muster/cli-base/progress/until-interrupted';
import { hashesOf, machineMark } from './output-marks.ts';
import { fetchBuildLimits, withBuilder } from './run-builder.ts';
import type { BuilderContext, BuilderSpec } from './run-builder.ts';

const cleanerMemoryBytes = 256 * 1024 ** 2;
const cleaner = { timeoutMs: 60_000, files: [], hiddenVariables: null };

/**
 * Removes the build caches of a destroyed project. The project is gone by now, so a
 * failure is only a warning.
 */
export async function removeBuilds(
  { client, terminal }: { readonly client: ApiClient; readonly terminal: Terminal },
  project: string,
): Promise<void> {
  const warn = (what: string) => (error: unknown) =>
    terminal.printError(escapeControls(`warning: ${what}: ${messageOf(error)}`));
  const machines = await findMachinesWithCache(client, project).catch((error: unknown) => {
    warn(`what builds of ${project} have left is not removed`)(error);
    return [];
  });

  for (const machine of machines) {
    await runInterruptibly((signal) =>
      emptyCache({ client, terminal, signal }, project, machine).catch(
        warn(`${buildCacheDirectoryOf(project)} stays on ${machine.hostname}`),
      ),
    );
  }
}

async function emptyCache(
  context: BuilderContext,
  project: string,
  machine: BuilderSpec['machine'],
): Promise<void> {
  const limits = await fetchBuildLimits(context.client, project);
  const memoryBytes = Math.min(cleanerMemoryBytes, limits?.memoryBytes ?? Infinity);
  const spec = { ...cleaner, project, machine, memoryBytes, limits };
  const log = (line: string): void => context.terminal.printError(line);
  await withBuilder(context, spec, log, (channel) => channel.request('clean', []));
}

async function findMachinesWithCache(client: ApiClient, project: string) {
  // A musterd that is too old for bundles has never built.
  const stored = await client.bundles().catch(nullOnErrorCode('older-version'));
  const hashes = new Set(stored?.trees.flatMap(hashesOf));
  if (hashes.size === 0) return [];
  return (await client.machines()).filter((machine) => hashes.has(machineMark(project, machine)));
}
