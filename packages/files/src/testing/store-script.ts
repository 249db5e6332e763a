import { execFileSync } from 'node:child_process';
import { join } from 'node:path';

const imports = `import * as fs from 'node:fs';
  import { openBundleStore } from '../store/bundle-store.ts';
  import { add, digestAt, never, noise, bundleOf } from './test-store.ts';
  const store = openBundleStore({ directory: process.argv[2], reserveBytes: () => 0, log: console });`;

/**
 * Bundles and minifies a program, as musterd is built. Its argument is the directory of `store`.
 * @param body - the statements of an async function, which may use `fs` and the helpers of the tests
 * @returns the path of the program in `folder`
 */
export function storeScript(body: string, folder: string): string {
  const script = join(folder, 'script.cjs');
  // This runs the command, because the library starts a service that would keep jest from ending.
  const esbuild = require.resolve('esbuild/bin/esbuild');
  const args = ['--bundle', '--minify', '--platform=node', '--target=node26'];
  execFileSync(esbuild, [...args, '--log-level=warning', `--outfile=${script}`], {
    cwd: import.meta.dirname,
    input: `${imports} (async () => { ${body} })();`,
  });
  return script;
}
