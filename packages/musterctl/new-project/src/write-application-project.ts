import { existsSync, lstatSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, posix } from 'node:path';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { describeFsError } from '@muster/project-files/disk/file-problem';
import { readIfPresent } from './application-files.ts';
import type { ApplicationRequest } from './application-files.ts';
import { planApplicationProject } from './application-project.ts';
import { linesOf } from './merge-lines.ts';
import {
  formatRecord,
  gitAttributes,
  gitAttributesPath,
  ignoreFilePath,
  readWatchedInputs,
  recordPath,
  scriptChecksums,
} from './project-record.ts';
import { setupNotes } from './setup-notes.ts';
import { fillStackTemplate, templateFileMode } from './stack-templates.ts';

/** Writes the folder `units` for the application in the working directory. Returns the lines to print. */
export async function writeApplicationProject(
  request: ApplicationRequest,
  context: CommandContext,
): Promise<string[]> {
  assertNoUnitsFolder();
  const { template, notes, losses, packages } = await planApplicationProject(
    request,
    context.terminal,
  );
  if (losses.length > 0 && !request.force) {
    const heading = 'the application would lose data, so nothing was written';
    throw new CommandFailedError(
      [heading, ...losses, 'If no data are kept there, add --force.'].join('\n'),
    );
  }
  const filled = fillStackTemplate(template);
  const inputs = readWatchedInputs(request, template);
  const record = formatRecord({ request, template, inputs, scripts: scriptChecksums(template) });
  const files = new Map([
    ...filled.units,
    [gitAttributesPath, gitAttributes],
    [recordPath, record],
  ]);

  const ignorePath = ignoreFilePath(template);
  const steps = missingIgnoreLinesNotes(ignorePath, filled.ignore);
  if (filled.ignore !== undefined && !existsSync(ignorePath)) files.set(ignorePath, filled.ignore);
  writeNewFiles(files);

  const checks = [...linesOf(filled.notes).filter(Boolean), ...steps];
  const setup = await setupNotes(context, packages);
  return [
    `Wrote the project ${request.project} for https://${request.host}/:`,
    ...[...files.keys()].map((path) => `  ${path}`),
    '',
    ...(notes.length === 0 ? [] : [...notes, '']),
    checks.length === 0
      ? 'Deploy it with "musterctl apply units".'
      : 'Check these, and then run "musterctl apply units":',
    ...checks.map((note) => `- ${note}`),
    ...(setup.length === 0 ? [] : ['', ...setup]),
  ];
}

export function assertNoUnitsFolder(): void {
  if (lstatSync('units', { throwIfNoEntry: false }) === undefined) return;
  throw new CommandFailedError(
    '"units" exists already, and nothing was written. If "new" has written it, add to it with options such as --worker, or let it follow the application with --update, which also takes --node. Otherwise move it away.',
  );
}

function missingIgnoreLinesNotes(path: string, wanted: string | undefined): string[] {
  const own = wanted === undefined ? null : readIfPresent(path);
  if (own === null) return [];
  const missing = linesOf(wanted ?? '').filter(
    (line) => line !== '' && !line.startsWith('#') && !linesOf(own).includes(line),
  );
  if (missing.length === 0) return [];
  return [`Your ${path} was kept. Add these lines to it: ${missing.join(' ')}`];
}

/** The folder `units` appears last and as a whole, so that an interrupted `new` can be repeated. */
function writeNewFiles(files: ReadonlyMap<string, string>): void {
  const draft = '.musterctl-new-units';
  try {
    rmSync(draft, { recursive: true, force: true });
    for (const [path, text] of files) {
      const isUnit = path.startsWith('units/');
      const target = isUnit ? posix.join(draft, posix.relative('units', path)) : path;
      mkdirSync(dirname(target), { recursive: true });
      writeFileSync(target, text, { mode: templateFileMode(text), flag: 'wx' });
    }
    renameSync(draft, 'units');
  } catch (cause) {
    rmSync(draft, { recursive: true, force: true });
    const message = `cannot write into ${process.cwd()}: ${describeFsError(cause).text}`;
    throw new CommandFailedError(message, { cause });
  }
}
