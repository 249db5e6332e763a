import { ApiError } from '@muster/client';
import type { ApiClient } from '@muster/client';
import type { ProjectRequest } from '@muster/protocol';
import { OperationError } from '../args/errors.ts';
import { explainOldVersion } from '../connection/api-errors.ts';
import { loadSending } from '../files/file-binder.ts';
import type { LocalTrees } from '../files/local-tree.ts';
import type { MissingFiles } from '../files/send-trees.ts';
import { machineLabels, withMachineLabels } from '../output/machine-label.ts';
import { printable } from '../output/plain-text.ts';
import type { Terminal } from '../output/terminal.ts';
import { locatePlan, placeText } from './located-plan.ts';
import type { LocatedPlan, Locator } from './located-plan.ts';
import { withFileChanges, withoutContents } from './plan-files.ts';
import { planLines, warningLines } from './plan-lines.ts';
import type { PlanOptions } from './project-options.ts';

/** The state that a user requests for a project. */
export interface ProjectChange {
  readonly project: string;
  readonly request: ProjectRequest;
  readonly locator: Locator;
  /** The trees that the request's unit files refer to. Absent if there are none. */
  readonly trees?: LocalTrees;
}

export interface Planned {
  readonly plan: LocatedPlan;
  readonly missing: MissingFiles;
  readonly machineOf: (id: string) => string;
}

/** Asks musterd for the plan. @throws {OperationError} after it has printed what is wrong */
export async function fetchPlan(
  terminal: Terminal,
  client: ApiClient,
  { project, request, locator, trees }: ProjectChange,
  { diff = true }: Pick<PlanOptions, 'diff'>,
): Promise<Planned> {
  terminal.progress(`Planning the changes of ${project}`);
  try {
    const located = locatePlan(await client.planProject(project, request), locator);
    const local = trees ?? new Map();
    const whole = await withFileChanges(located, request, { local, cluster: client });
    const described = diff ? whole : withoutContents(whole);
    const isSent = trees !== undefined && located.refusals.length === 0;
    const { bytes, missing } = isSent
      ? await (await loadSending()).findMissing(client, trees)
      : { bytes: 0, missing: new Map() };
    const plan = bytes === 0 ? described : { ...described, bytesToSend: bytes };
    return { plan, missing, machineOf: machineLabels(await client.machines(), false) };
  } catch (error) {
    return explainRefusal(terminal, locator, error);
  } finally {
    terminal.progress(null);
  }
}

/** Prints the plan as text. With -o json or yaml it goes to standard error. */
export function printPlan(
  terminal: Terminal,
  { plan, machineOf }: Planned,
  { output, full = false }: PlanOptions,
): void {
  const text = planLines(plan, { machineOf, hasColour: terminal.hasColour, isFull: full });
  if (output === 'text') terminal.print(text.join('\n'));
  else terminal.printError(text.join('\n'));
  for (const line of warningLines(plan)) terminal.printError(line);
}

export function printRefusals(terminal: Terminal, { plan, machineOf }: Planned): void {
  for (const text of plan.refusals) {
    terminal.printError(printable(withMachineLabels(text, machineOf)));
  }
}

/** Prints an API error about units with the user's file names and lines, and then throws. */
export function explainRefusal(terminal: Terminal, locator: Locator, error: unknown): never {
  if (!(error instanceof ApiError) || error.units.length === 0) return explainOldVersion(error);
  const lines = error.units.map(({ name, code, line, reason, message }) => {
    const place = placeText(
      line === null ? locator.ofMessage(name, reason) : locator.ofLine(name, line),
    );
    if (place === null) return message;
    return `${place}: ${code === 'unit-file' || code === 'unit-file-syntax' ? reason : message}`;
  });
  // Deduplicate, because all instances of a template report the errors in its file.
  for (const line of new Set(lines)) terminal.printError(printable(line));
  throw new OperationError('nothing was changed', { cause: error });
}
