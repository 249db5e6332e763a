import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf, fallbackOnErrorCodes } from '@muster/core/runtime/errors';
import type { Config } from '@muster/host/config/config-model';
import type { AddFileWatch } from '@muster/host/runtime/inotify-watches';
import { HostsFile } from './hosts-file.ts';
import { containerHostsLimits, writeHostsInPlace } from './open-hosts.ts';

const attempts = 5;
/** The errors for a file that is gone. A container can be removed at any moment. */
const goneCodes = ['ENOENT', 'ENOTDIR'];
const containerHostsPath = ['containers', 'storage', /-containers$/, /^/, 'userdata', 'hosts'];

/**
 * Sets musterd's lines in the hosts file and in podman's copies. A file that fails does not hold up
 * the others.
 * @param run - the directory below which podman has its copies; null to skip them
 * @param rootHosts - see `bundleRootHostsPath`
 * @returns the first problem, as a message for people, or null
 */
export async function updateHostsFiles(
  { file, run, rootHosts }: { file: HostsFile; run: string | null; rootHosts?: string | undefined },
  lines: readonly string[],
  watch?: AddFileWatch,
): Promise<string | null> {
  const problems: string[] = [];
  const attempt = async (path: string, write: () => Promise<boolean>): Promise<void> => {
    try {
      for (let i = 0; i < attempts; i += 1) if (await write()) return;
      throw new Error('another program changes it all the time');
    } catch (error) {
      problems.push(`cannot write ${path}: ${reasonOf(error)}`);
    }
  };
  const doneIfGone = fallbackOnErrorCodes(goneCodes, true);
  // Skip the file if there is nothing to add or remove, so that an unusable one is no problem.
  if (lines.length > 0 || file.needsRelease || (await file.lines()).length > 0)
    await attempt(file.path, () => file.update(lines, watch));
  if (rootHosts !== undefined)
    await attempt(rootHosts, () => writeHostsInPlace(rootHosts, lines).catch(doneIfGone));
  if (run !== null) {
    await attempt('the hosts files of containers', async () => {
      for (const path of await findContainerHosts(run, watch))
        await attempt(path, () =>
          writeHostsInPlace(path, lines, containerHostsLimits).catch(doneIfGone),
        );
      return true;
    });
  }
  return problems[0] ?? null;
}

/** Removes the `.muster` lines while musterd is stopped. Returns the first problem, or null. */
export async function removeNamesFromHostsFiles(config: Config): Promise<string | null> {
  if (config.machine.hosts === null) return null;
  const file = new HostsFile(config.machine.hosts);
  const problem = await updateHostsFiles({ file, run: podmanRunDirectory(config) }, []);
  await file.release();
  return problem;
}

/** Returns the hosts file for units whose root directory is a bundle. The agent creates it. */
export function bundleRootHostsPath({ runtime }: Config): string {
  return join(runtime, 'hosts');
}

/** Returns null with --user or --dev, where musterd must not edit containers' hosts files. */
export function podmanRunDirectory({ agent, dev }: Config): string | null {
  return agent.manager === 'system' && !dev ? '/run' : null;
}

/** Strips code and path from a system error, leaving a reason such as `read-only file system`. */
function reasonOf(error: unknown): string {
  const message = messageOf(error);
  return /^E[A-Z]+: ([^,]+),/.exec(message)?.[1] ?? message;
}

/**
 * Finds the copies of the hosts file that podman has made for its containers, and watches each
 * directory in which the next one can appear.
 * @param run - the directory below which podman keeps its runtime files, usually `/run`
 */
async function findContainerHosts(run: string, watch?: AddFileWatch): Promise<string[]> {
  let paths = [run];
  for (const step of containerHostsPath) {
    const isName = typeof step === 'string';
    const found = paths.map(async (directory) => {
      watch?.(directory, isName ? step : undefined);
      const entries = await readdir(directory).catch(fallbackOnErrorCodes(goneCodes, []));
      return entries
        .filter((entry) => (isName ? entry === step : step.test(entry)))
        .map((entry) => join(directory, entry));
    });
    paths = (await Promise.all(found)).flat();
  }
  return paths;
}
