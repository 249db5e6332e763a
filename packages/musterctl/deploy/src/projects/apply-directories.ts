import { xFilesSectionName } from '@muster/core/files/bundle-section';
import type { ProjectPlanBody } from '@muster/protocol/bodies';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { runInterruptibly } from '@muster/cli-base/progress/until-interrupted';
import { applyProject } from './apply-project.ts';
import { throwUnitErrors } from './plan-project.ts';
import type { DesiredProject } from './plan-project.ts';
import { readDesiredProject } from './project-change.ts';
import type { ApplyOptions } from './project-options.ts';
import { printPublicKeys } from './public-keys.ts';

/**
 * Applies directories, and first builds what the cluster lacks.
 *
 * Before a build, the plan is made as `plan` makes it, with a hash of the build's inputs in place of
 * each output. So a refusal comes before minutes of building, and `--plan ID` approves the inputs.
 */
export async function applyDirectories(
  context: CommandContext,
  paths: readonly string[],
  options: ApplyOptions,
): Promise<void> {
  const read = (mayBuild: boolean, mayDownload = mayBuild, skipsNewPins = false) =>
    readDesiredProject(context, paths, { ...options, mayBuild, mayDownload, skipsNewPins });
  const isApproved = options.plan !== undefined;
  const cannotConfirm = !isApproved && options.yes !== true && !context.terminal.canPrompt;
  let planned = await read(!isApproved && !cannotConfirm, !isApproved);
  if (cannotConfirm && planned.unbuilt?.size) {
    const { changes } = await planOf(context, planned);
    // This prints the plan, and fails for the lack of --yes.
    if (changesWhateverIsBuilt(changes)) return applyProject(context, planned, options);
    planned = await read(true);
  }
  // The approved plan may be a reader's, which has the real digests of all downloads.
  if (planned.toDownload?.size && (await acceptedBase(context, planned, options.plan)) === null)
    planned = await read(false, true);
  // A reader's plan also lacks the pins of new tags, so it approves the tags.
  const hasPins = planned.request.units?.some(({ file }) => file?.includes('\nPinnedImage='));
  let lacksPins = false;
  if (isApproved && hasPins && (await acceptedBase(context, planned, options.plan)) === null) {
    const unpinned = await read(false, true, true);
    lacksPins = (await acceptedBase(context, unpinned, options.plan)) !== null;
    if (lacksPins) planned = unpinned;
  }
  await buildAndApply(context, planned, () => read(true), options, lacksPins);
  await printPublicKeys(context, planned.request, options);
}

async function buildAndApply(
  context: CommandContext,
  planned: DesiredProject,
  readWithImages: () => Promise<DesiredProject>,
  options: ApplyOptions,
  lacksPins: boolean,
): Promise<void> {
  const { plan: approved, ...others } = options;
  const hasPlaceholders = lacksPins || planned.unbuilt?.size || planned.toDownload?.size;
  const base = hasPlaceholders ? await acceptedBase(context, planned, approved) : null;
  if (base === null) return applyProject(context, planned, options);

  // Images are built and packages downloaded during the reading, so an approved plan needs another.
  let built = approved === undefined ? planned : await readWithImages();
  await runInterruptibly(async (signal) => {
    built = (await built.build?.(signal)) ?? built;
  });

  // With `base`, musterd refuses to overwrite an undo, a destroy or an apply made during the build.
  const change = { ...built, request: { ...built.request, base } };
  if (approved === undefined) return applyProject(context, change, options);
  if ((await acceptedBase(context, planned, approved)) === null)
    return applyProject(context, planned, options);
  return applyProject(context, change, { ...others, yes: true });
}

/** Returns the project's revision, or null if `applyProject` would refuse the plan, and say why. */
async function acceptedBase(
  context: CommandContext,
  planned: DesiredProject,
  approved: string | undefined,
): Promise<number | null> {
  const { id, base, refusals } = await planOf(context, planned);
  return refusals.length === 0 && (approved ?? id) === id ? base : null;
}

/** A build may give the files that the cluster has, and an apply without changes needs no --yes. */
export function changesWhateverIsBuilt(
  changes: readonly Pick<ProjectPlanBody['changes'][number], 'action' | 'options'>[],
): boolean {
  return changes.some(({ action, options }) =>
    action === 'update'
      ? options.some(({ section }) => section !== xFilesSectionName)
      : action === 'create' || action === 'destroy',
  );
}

function planOf(
  { connect, terminal }: CommandContext,
  { project, request, locator }: DesiredProject,
): Promise<ProjectPlanBody> {
  return connect()
    .planProject(project, request)
    .catch((error: unknown) => throwUnitErrors(terminal, locator, error));
}
