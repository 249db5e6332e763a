import { nullOnErrorCode } from '@muster/client';
import type { ApiClient } from '@muster/client';
import { escapeControls, messageOf } from '@muster/core';
import type { Terminal } from '../output/terminal.ts';
import { runInterruptibly } from '../progress/until-interrupted.ts';
import { cacheDirectoryOf } from './builder-unit.ts';
import { builtOnKey } from './run-build.ts';
import { destroyAbandonedBuilders, withBuilder } from './run-builder.ts';

const limits = { memoryBytes: 256 * 1024 ** 2, timeoutMs: 60_000 };

/**
 * Removes the builders and build caches of a destroyed project. The project is gone by now, so a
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
    const spec = { project, machine, ...limits, files: [], hiddenVariables: null };
    const log = (line: string): void => terminal.printError(line);
    await runInterruptibly((signal) =>
      withBuilder({ client, terminal, signal }, spec, log, async (channel) => {
        await channel.request('clean', []);
      }).catch(warn(`${cacheDirectoryOf(project)} stays on ${machine.hostname}`)),
    );
  }
}

async function findMachinesWithCache(client: ApiClient, project: string) {
  await destroyAbandonedBuilders(client, project, false);
  // A musterd that is too old for bundles has never built.
  const stored = await client.bundles().catch(nullOnErrorCode('older-version'));
  const keys = new Set(stored?.trees.flatMap(({ downloads }) => downloads));
  if (keys.size === 0) return [];
  return (await client.machines()).filter(({ id }) => keys.has(builtOnKey(project, id)));
}
