import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { describeFsError } from '@muster/project-files';
import type { ApplicationRequest } from './application-files.ts';
import { planApplicationProject } from './application-project.ts';
import { setupNotes } from './setup-notes.ts';
import { fillStackTemplate, templateFileMode } from './stack-templates.ts';
import type { StackTemplate } from './stack-templates.ts';

/** Writes the folder `units` for the application in the working directory. Returns the lines to print. */
export async function writeApplicationProject(
  request: ApplicationRequest,
  context: CommandContext,
): Promise<string[]> {
  const project = await planApplicationProject(request, context.terminal);
  const template = fillStackTemplate(project.template);
  const { written, steps } = writeTemplate(template);

  const notes = [...template.notes.split('\n').filter(Boolean), ...steps, ...project.notes];
  const setup = await setupNotes(context, project.packages);
  return [
    `Wrote the project ${request.project} for https://${request.host}/:`,
    ...written.map((path) => `  ${path}`),
    '',
    notes.length === 0
      ? 'Deploy it with "musterctl apply units".'
      : 'Check these, and then run "musterctl apply units":',
    ...notes.map((note) => `- ${note}`),
    ...(setup.length === 0 ? [] : ['', ...setup]),
  ];
}

/** Writes all files or none, and replaces none. Returns their paths, and what is left to do. */
function writeTemplate({ units, ignore }: StackTemplate): { written: string[]; steps: string[] } {
  let isOwn = false;
  try {
    mkdirSync('units');
    isOwn = true;
    for (const [path, text] of units) {
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, text, { mode: templateFileMode(text) });
    }
    const written = [...units.keys()];
    if (ignore === undefined) return { written, steps: [] };
    if (writeUnlessPresent('.musterignore', ignore))
      return { written: [...written, '.musterignore'], steps: [] };
    const lines = ignore.trimEnd().replaceAll('\n', ' ');
    return { written, steps: [`Your .musterignore was kept. It should have the lines: ${lines}`] };
  } catch (cause) {
    if (isOwn) rmSync('units', { recursive: true, force: true });
    const { code, text } = describeFsError(cause);
    const message =
      code === 'EEXIST'
        ? '"units" exists already, and nothing was written: move it away, or use another folder'
        : `cannot write into ${process.cwd()}: ${text}`;
    throw new CommandFailedError(message, { cause });
  }
}

function writeUnlessPresent(path: string, text: string): boolean {
  try {
    writeFileSync(path, text, { flag: 'wx' });
    return true;
  } catch (error) {
    if (describeFsError(error).code === 'EEXIST') return false;
    throw error;
  }
}
