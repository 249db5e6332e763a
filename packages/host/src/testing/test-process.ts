import { execFileSync, spawn } from 'node:child_process';
import type { ChildProcessByStdio } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import type { Readable } from 'node:stream';

/**
 * Bundles a script that Node can run.
 * @param contents - TypeScript, which may import files relative to `packages`
 * @returns the path of the script in `directory`
 */
export function bundleScript(contents: string, directory: string): string {
  const script = join(directory, 'script.cjs');
  // This runs the command, because the library starts a service that would keep jest from ending.
  const esbuild = require.resolve('esbuild/bin/esbuild');
  const args = ['--bundle', '--platform=node', '--log-level=warning'];
  execFileSync(esbuild, [...args, '--external:x11', '--external:usocket', `--outfile=${script}`], {
    cwd: join(import.meta.dirname, '../../..'),
    input: contents,
  });
  return script;
}

/** Runs such a script as a process. Resolves when it has printed something. */
export async function startScript(
  contents: string,
  directory: string,
): Promise<ChildProcessByStdio<null, Readable, null>> {
  const script = bundleScript(contents, directory);
  const child = spawn(process.execPath, [script], { stdio: ['ignore', 'pipe', 'inherit'] });
  await once(child.stdout, 'data');
  return child;
}
