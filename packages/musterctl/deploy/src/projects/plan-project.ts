import { isDeepStrictEqual } from 'node:util';
import { ApiError } from '@muster/client/api-error';
import type { ApiClient } from '@muster/client/client';
import { escapeControls } from '@muster/core/text/printable';
import type { ProjectApplyRequest } from '@muster/protocol/bodies';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { importBundleUploader } from '@muster/artifacts/files/files-resolver';
import type { LocalBundles } from '@muster/artifacts/files/local-bundle';
import type { FilesToUploadByBundle } from '@muster/artifacts/files/upload-bundles';
import { labelAndEscape, machineLabeler } from '@muster/cli-base/output/machine-label';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { foreseeUndoRefusal } from './atomic-apply.ts';
import { withIdleTemplateWarnings } from './idle-templates.ts';
import { addFileLocations, formatLocation } from './located-plan.ts';
import type { SourceLineMapper, PlanWithLocations } from './located-plan.ts';
import { withFileChanges } from './plan-files.ts';
import { planLines, planWarningLines } from './plan-lines.ts';
import { redactPlanContents } from './plan-values.ts';
import type { PlanOptions } from './project-options.ts';

/** The state that a user requests for a project. */
export interface DesiredProject {
  readonly project: string;
  readonly request: ProjectApplyRequest;
  readonly locator: SourceLineMapper;
  /** The bundles that the request's unit files refer to. Absent if there are none. */
  readonly bundles?: LocalBundles;
  /** The digests in the request that stand for something that has yet to be built. */
  readonly unbuilt?: ReadonlySet<string>;
  /** The digests in the request that stand for something that has yet to be downloaded. */
  readonly toDownload?: ReadonlySet<string>;
  /** Runs the `build:` of muster.yaml, and returns the project with its outputs. Absent if they are stored. */
  readonly build?: (signal: AbortSignal) => Promise<DesiredProject>;
  /** With `build:`, returns the units as they are before any build: a function of its inputs alone. */
  readonly unitsWithBuildKeys?: () => Promise<NonNullable<ProjectApplyRequest['units']>>;
  /** The paths on the disk or in the commit from which the bundles come. */
  readonly sourcePaths?: readonly string[];
  /** The secrets of a Compose project. Each name stands for one value for good. */
  readonly secrets?: ReadonlyMap<string, Uint8Array>;
}

/** Stores the secrets that the cluster lacks. No unit gets one until a revision names it. */
export async function storeSecrets(client: ApiClient, { secrets }: DesiredProject): Promise<void> {
  if (secrets === undefined || secrets.size === 0) return;
  const stored = new Set((await client.credentials()).credentials.map(({ name }) => name));
  for (const [name, value] of secrets)
    if (!stored.has(name)) await client.setCredential(name, value, { restart: false });
}

export interface FetchedPlan {
  readonly plan: PlanWithLocations;
  /** Whether the plan lacks something that the user has not asked to hide. */
  readonly hidesValues?: boolean;
  readonly missing: FilesToUploadByBundle;
  readonly machineOf: (id: string) => string;
}

/** Asks musterd for the plan. @throws {CommandFailedError} after it has printed what is wrong */
export async function fetchPlan(
  terminal: Terminal,
  client: ApiClient,
  { project, request, locator, bundles, unbuilt, toDownload }: DesiredProject,
  { diff, atomic = false }: Pick<PlanOptions, 'diff' | 'atomic'>,
): Promise<FetchedPlan> {
  terminal.progress(`Planning the changes of ${project}`);
  try {
    const answer = withIdleTemplateWarnings(await client.planProject(project, request), request);
    const located = addFileLocations(answer, locator);
    const local = bundles ?? new Map();
    const whole = await withFileChanges(located, request, {
      local,
      unbuilt,
      toDownload,
      cluster: client,
    });
    const isWhole = diff ?? (terminal.isLogged !== true || answer.isRedacted === true);
    const described = isWhole ? whole : redactPlanContents(whole, diff === false ? 'all' : 'risky');
    const isSent = bundles !== undefined && located.refusals.length === 0;
    const { bytes, missing } = isSent
      ? await (await importBundleUploader()).findFilesToUpload(client, bundles)
      : { bytes: 0, missing: new Map() };
    const undoRefusal =
      atomic && (await foreseeUndoRefusal({ client, project, request, plan: located }));
    const plan = {
      ...described,
      ...(bytes > 0 && { bytesToSend: bytes }),
      ...(undoRefusal && { undoRefusal }),
    };
    const hidesValues = diff !== false && !isDeepStrictEqual(described, whole);
    return { plan, hidesValues, missing, machineOf: machineLabeler(await client.machines()) };
  } catch (error) {
    return throwUnitErrors(terminal, locator, error);
  } finally {
    terminal.progress(null);
  }
}

/** Prints the plan as text. With -o json or yaml it goes to standard error. */
export function printPlan(
  terminal: Terminal,
  { plan, hidesValues, machineOf }: FetchedPlan,
  { output, full = false }: PlanOptions,
): void {
  const text = planLines(plan, { machineOf, hasColour: terminal.hasColour, isFull: full });
  if (hidesValues) text.splice(-1, 0, 'What may be secret is hidden: --diff shows it.');
  if (output === 'text') terminal.print(text.join('\n'));
  else terminal.printError(text.join('\n'));
  for (const line of planWarningLines(plan)) terminal.printError(line);
  if (plan.undoRefusal !== undefined && plan.hasChanges)
    terminal.printError(
      escapeControls(`warning: --atomic may not roll this back: ${plan.undoRefusal}`),
    );
}

export function printPlanRefusals(terminal: Terminal, { plan, machineOf }: FetchedPlan): void {
  for (const text of plan.refusals) {
    terminal.printError(labelAndEscape(text, machineOf));
  }
}

/** Prints an API error about units with the user's file names and lines, and then throws. */
export function throwUnitErrors(
  terminal: Terminal,
  locator: SourceLineMapper,
  error: unknown,
): never {
  if (!(error instanceof ApiError) || error.units.length === 0) throw error;
  const lines = error.units.map(({ name, code, line, reason, message }) => {
    const place = formatLocation(
      line === null ? locator.ofMessage(name, reason) : locator.ofLine(name, line),
    );
    if (place === null) return message;
    return `${place}: ${code === 'unit-file' || code === 'unit-file-syntax' ? reason : message}`;
  });
  // Deduplicate, because all instances of a template report the errors in its file.
  for (const line of new Set(lines)) terminal.printError(escapeControls(line));
  throw new CommandFailedError('nothing was changed', { cause: error });
}
