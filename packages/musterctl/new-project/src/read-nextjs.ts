import type { Terminal } from '@muster/cli-base/output/terminal';
import { otherCommands } from './application-files.ts';
import type { Application, Choices } from './application-files.ts';
import { readNodeRuntime } from './read-node-application.ts';

/** Reads the values for the template `nextjs`. */
export async function readNextjs(choices: Choices, terminal: Terminal): Promise<Application> {
  const runtime = await readNodeRuntime(choices, otherCommands(choices), terminal);
  const values = {
    ...runtime.values,
    start: runtime.toExecLine(choices.start ?? 'node server.js'),
    buildScript: 'build-nextjs.sh',
    omitDev: false,
    // Next.js leaves the scripts and packages that its server does not need out of its output.
    jobFiles: choices.build ? `Files=..:/srv/${choices.project}` : undefined,
  };
  return { ...runtime, values, parts: choices.build ? [...runtime.parts, 'nextjs-build'] : [] };
}
