import { ApiError } from '@muster/client/api-error';
import type { ApiClient } from '@muster/client/client';
import { bundlesNamedIn } from '@muster/core/files/bundle-lines';
import { isCommitHeld, isCommitUndone } from '@muster/core/projects/commit-fate';
import { previewPoolName } from '@muster/core/projects/previews';
import { escapeControls } from '@muster/core/text/printable';
import type { ProjectsBody, RolloutBody } from '@muster/protocol/bodies';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { assertFreshResponse } from '@muster/cli-base/connection/api-errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import {
  importBundleUploader,
  storeAfterBundleUpload,
} from '@muster/artifacts/files/files-resolver';
import type { UploadContext } from '@muster/artifacts/files/upload-bundles';
import { machineLabeler, withMachineLabels } from '@muster/cli-base/output/machine-label';
import { printData } from '@muster/cli-base/output/print-data';
import { runInterruptibly } from '@muster/cli-base/progress/until-interrupted';
import { waitForEndOfRestoreHold } from '@muster/cli-base/progress/wait-for-hold';
import { FailureLogCache, stuckRolloutMessage } from '../projects/failure-logs.ts';
import { nullLineMapper } from '../projects/located-plan.ts';
import type { PlanWithLocations } from '../projects/located-plan.ts';
import {
  fetchPlan,
  printPlan,
  printPlanRefusals,
  storeSecrets,
  throwUnitErrors,
} from '../projects/plan-project.ts';
import type { DesiredProject, FetchedPlan } from '../projects/plan-project.ts';
import { buildDesiredProject, readDeployment, requestedUnits } from '../projects/project-change.ts';
import type { PlanOptions } from '../projects/project-options.ts';
import { AttemptRecorder } from './attempt-recorder.ts';
import { buildCommit, throwIfBuildJustFailed } from './build-commit.ts';
import { createWorkDirectory, releaseWorkDirectory } from './cached-clone.ts';
import { CommitCache, hashUnits, hashWithoutHints } from './commit-cache.ts';
import type { UnitsFromCommit } from './commit-cache.ts';
import { commitSourceLocator } from './commit-listing.ts';
import type { GitCommitFiles } from './commit-tree.ts';
import { fingerprintVariables } from './commit-variables.ts';
import { driftLines, detectDrift } from './drift.ts';
import type { Drift } from './drift.ts';
import { defaultTimeoutSeconds, Git } from './git.ts';
import { tokenLogin } from './https-token.ts';
import { assertKeepsIgnoredFiles } from './ignored-files.ts';
import { assertOnlySync, recordSource } from './record-source.ts';
import { fetchCommit, resolveRemoteHead } from './source.ts';
import type { GitSource, RemoteHead } from './source.ts';
import { findOwnTimerJob, isRunByHand } from './timer-job.ts';
import type { TimerJob } from './timer-job.ts';

export interface SyncOptions extends PlanOptions, GitSource {
  readonly path?: readonly string[];
  /** The global option --timeout, in seconds. */
  readonly timeout?: number;
}

interface Sync extends CommandContext {
  readonly client: ApiClient;
  readonly options: SyncOptions;
  readonly signal: AbortSignal;
  /**
   * The projects as read before the fetch. They let musterd reject the slower of two racing syncs.
   */
  readonly projects: ProjectsBody['projects'];
  readonly head: RemoteHead;
  /** Null for a sync by hand or from CI. */
  readonly job: TimerJob | null;
  readonly attempt: AttemptRecorder;
}

/** The version of the cache format. */
const cacheVersion = 3;

/**
 * Applies a commit. If its units are those of the last sync, it only reports the drift, unless
 * `reset` is set. During the hold after a restore, it first waits for the hold to end.
 */
export async function syncProjectFromGit(
  context: CommandContext,
  options: SyncOptions,
): Promise<void> {
  try {
    await syncOnce(context, options);
  } catch (error) {
    if (!isSchedulingPausedError(error)) throw error;
    const { terminal } = context;
    terminal.printError(`waiting: ${error.message}`);
    const { timeout = defaultTimeoutSeconds } = options;
    await waitForEndOfRestoreHold(context.connect(), { revision: 1, terminal, timeout });
    await syncOnce(context, options);
  }
}

function isSchedulingPausedError(error: unknown): error is ApiError {
  return error instanceof ApiError && error.code === 'restore-held';
}

async function syncOnce(context: CommandContext, options: SyncOptions): Promise<void> {
  const client = context.connect();
  const job = await findOwnTimerJob(client);
  if (job?.isTrial) return context.terminal.printError('A test restore does not follow git.');
  const known = await client.projects();
  assertFreshResponse(context);
  const directory = createWorkDirectory();
  try {
    await runInterruptibly(async (signal) => {
      const git = new Git(directory, signal, options.timeout, tokenLogin(options));
      context.terminal.progress('Fetching the commit');
      const head = await resolveRemoteHead(git, options);
      const attempt = new AttemptRecorder({ ...context, client, job, known, commit: head.id });
      const { terminal } = attempt;
      const sync = { ...context, terminal, client, options, signal, head, job, attempt };
      await syncHead({ ...sync, projects: known.projects }, git).catch(async (error: unknown) => {
        if (!signal.aborted) await attempt.fail(error);
        throw error;
      });
    });
  } finally {
    context.terminal.progress(null);
    releaseWorkDirectory(directory);
  }
}

async function syncHead(sync: Sync, git: Git): Promise<void> {
  const { options, terminal, client, head, attempt } = sync;
  const { url, branch, tag, signed, path: paths = ['.'] } = options;
  const naming = [options.project, options.env, options.share, ...(options.profile ?? [])];
  const cacheKey = [cacheVersion, url, branch, tag, signed, paths, ...naming];
  const lastRead = new CommitCache(cacheKey);
  const last = lastRead.load();
  const isCurrent =
    last?.commit === head.id &&
    last.fingerprint === (await fingerprintVariables(sync, last.project, last.variables));
  const cached = isCurrent ? last : null;
  attempt.project = last?.project ?? (await expectedProject(sync));
  let drift: Drift | null = null;
  if (cached !== null) {
    attempt.describe(cached);
    assertOnlySync(sync, cached.project);
    if (await staysUndone(sync, cached)) return report(sync, cached, skippedAfterUndo);
    if (isHeld(sync, cached)) return reportHeld(sync, cached);
    if (isKnown(sync, cached) && !isRetried(sync)) {
      drift = await readDrift(sync, cached);
      if (!needsApply(drift, options) && !(await lacksBundles(client, cached)))
        return report(sync, cached, { plan: null, drift, isQuiet: sync.job !== null });
    }
    if (!terminal.canPrompt && !isRunByHand())
      throwIfBuildJustFailed(cached.project, buildInputsOf(sync, cached));
  }
  await attempt.fetching();
  return fetchAndSync(sync, git, { lastRead, drift });
}

/**
 * Returns the project for a commit whose files have not been read, and perhaps cannot be. Null if
 * nothing names it, or if the sync has no timer and so records nothing.
 */
async function expectedProject({ client, options, projects, job }: Sync): Promise<string | null> {
  if (job === null) return null;
  const { project, env } = options;
  if (project !== undefined) return env === undefined ? project : `${env}-${project}`;
  const [followed, other] = projects.filter(
    ({ follows }) => follows?.unit === job.unit && follows.stopped === undefined,
  );
  if (followed !== undefined) return other === undefined ? followed.project : null;
  return (await client.version()).project ?? null;
}

async function fetchAndSync(
  sync: Sync,
  git: Git,
  earlier: { lastRead: CommitCache; drift: Drift | null },
): Promise<void> {
  const { options, terminal, connect, client, signal, head, attempt } = sync;
  const { path: paths = ['.'] } = options;
  const { id, tree, ...details } = await fetchCommit(git, options, head);
  const { subject } = details;
  attempt.describe({ commit: id, ...details });
  attempt.stepOnFailure = 'files-refused';
  try {
    const { role, project: own } = await client.version();
    const origin = commitSourceLocator(tree, git, role === 'deployer');
    const directory = await readDeployment(sync, paths, options, { tree, origin });
    if (own !== undefined) assertOwnProject(sync, own, directory.project ?? own);
    attempt.project = directory.project ?? attempt.project;
    attempt.warnings = directory.warnings ?? [];
    // The stored hash may be from a sync that uploaded no files. With files, its commit would look
    // new, and be applied again even if a user has undone it since.
    const isUnchanged = isKnown(sync, {
      project: directory.project ?? '',
      hash: hashWithoutHints(requestedUnits(directory.units)),
    });
    const variables = {
      compose: directory.composeVariables ?? [],
      build: [directory.build?.settings, directory.build?.images?.settings].flatMap(
        (each) => each?.variables ?? [],
      ),
    };
    // This comes before the build reads the values, so the next sync notices a change in between.
    const fingerprint =
      directory.project && (await fingerprintVariables(sync, directory.project, variables));
    const change = await buildDesiredProject(directory, { id: id.slice(0, 7), subject }, options, {
      terminal,
      connect,
      signal,
      ...(isUnchanged && { isUnchanged }),
    });
    await syncChange(
      sync,
      change,
      { commit: id, ...details, variables, fingerprint },
      { tree, ...earlier },
    );
  } catch (error) {
    if (isSchedulingPausedError(error)) throw error;
    terminal.printError(escapeControls(`Cannot apply commit ${id.slice(0, 7)} "${subject}".`));
    if (options.path === undefined)
      terminal.printError('Without --path, its top directory is read.');
    throw error;
  }
}

/** musterd refuses such a commit too, but would also refuse to record that under the other name. */
function assertOwnProject({ attempt }: Sync, own: string, named: string): void {
  if (named === own || own.startsWith(previewPoolName(''))) return;
  attempt.project = own;
  throw new CommandFailedError(
    `the commit is for the project ${named}, and a deployer of ${own} can deploy only ${own}`,
  );
}

function isKnown({ projects }: Sync, { project, hash }: Pick<UnitsFromCommit, 'project' | 'hash'>) {
  return projects.some((each) => each.project === project && each.synced === hash);
}

/** Whether the units are new only because of their variables, and their commit has been undone. */
async function staysUndone(sync: Sync, content: UnitsFromCommit): Promise<boolean> {
  const { project, commit, fingerprint } = content;
  if (fingerprint === null || isKnown(sync, content) || isRetried(sync)) return false;
  const stored = sync.projects.find((each) => each.project === project);
  if (stored === undefined || stored.restores === null) return false;
  return isCommitUndone(commit, (await sync.client.revisions(project)).revisions, stored.follows);
}

/** Whether an undo holds a commit with new units. By hand, --commit and --force override that. */
function isHeld(sync: Sync, content: UnitsFromCommit): boolean {
  const { options, job, projects } = sync;
  if (job === null && (options.commit !== undefined || options.force === true)) return false;
  const { hold } = projects.find(({ project }) => project === content.project) ?? {};
  return !isKnown(sync, content) && isCommitHeld(hold, content);
}

/** After `rollout retry`, a commit is applied even if it was undone. */
function isRetried({ attempt }: Sync): boolean {
  return attempt.before?.reason === 'retry';
}

/** The revision counts, because an apply by hand may have built what the sync could not. */
function buildInputsOf(
  { projects, attempt }: Sync,
  { project, commit, hash }: UnitsFromCommit,
): string {
  const number = projects.find((each) => each.project === project)?.number ?? 0;
  return [commit, hash, number, attempt.before?.retries ?? 0].join(' ');
}

/** Builds and applies what a commit has, unless an earlier sync has applied it. */
async function syncChange(
  sync: Sync,
  read: DesiredProject,
  source: Omit<UnitsFromCommit, 'project' | 'units' | 'inputs' | 'hash'>,
  {
    tree,
    lastRead,
    ...earlier
  }: { tree: GitCommitFiles; lastRead: CommitCache; drift: Drift | null },
): Promise<void> {
  const { units = [] } = read.request;
  const inputs = await read.unitsWithBuildKeys?.();
  // A commit whose hash is stored without hints must not look new, because it may have been undone.
  const older = hashWithoutHints(inputs ?? units);
  const hash = isKnown(sync, { project: read.project, hash: older })
    ? older
    : hashUnits(inputs ?? units);
  const content = { ...source, project: read.project, units, hash, ...(inputs && { inputs }) };
  lastRead.save(content);
  const { attempt } = sync;
  attempt.stepOnFailure = null;
  assertOnlySync(sync, content.project);
  if (await staysUndone(sync, content)) return report(sync, content, skippedAfterUndo);
  if (isHeld(sync, content)) return reportHeld(sync, content);
  attempt.stepOnFailure = 'plan-refused';

  const drift = isKnown(sync, content) ? (earlier.drift ?? (await readDrift(sync, content))) : null;
  if (isKnown(sync, content) && !isRetried(sync) && !needsApply(drift, sync.options)) {
    // Re-upload bundles that the cluster has lost, even if there is nothing to apply.
    await storeAfterBundleUpload(senderOf(sync), read.bundles, async () => {});
    return report(sync, content, { plan: null, drift });
  }

  // The output for a refused commit is not stored, so each sync would build it again.
  let change = read;
  if (read.build !== undefined) {
    throwIfRefused(sync, await fetchPlan(sync.terminal, sync.client, read, {}));
    change = await attempt.building(() =>
      buildCommit(read, buildInputsOf(sync, content), sync.signal),
    );
    attempt.stepOnFailure = 'plan-refused';
    lastRead.save({ ...content, units: change.request.units ?? [] });
  }
  await report(sync, content, { plan: await apply(sync, change, content, tree), drift });
}

async function lacksBundles(client: ApiClient, { units }: UnitsFromCommit): Promise<boolean> {
  const named = units.flatMap(({ file = '' }) => bundlesNamedIn(file));
  if (named.length === 0) return false;
  const safe = await (await importBundleUploader()).fetchUploadedBundles(client);
  return named.some((digest) => !safe.has(digest));
}

function senderOf({ terminal, client, options, signal }: Sync): UploadContext {
  return { terminal, client, signal, isText: options.output === 'text' };
}

async function readDrift(
  { terminal, client, projects }: Sync,
  { project, units }: UnitsFromCommit,
): Promise<Drift | null> {
  const plan = await client
    .planProject(project, { units })
    .catch((error: unknown) => throwUnitErrors(terminal, nullLineMapper, error));
  const isUndo = projects.some((each) => each.project === project && each.restores !== null);
  return detectDrift(plan, isUndo);
}

/** --reset applies only if there is drift. Otherwise each sync would restart a running rollout. */
function needsApply(drift: Drift | null, { reset = false, prune = false }: SyncOptions): boolean {
  if (drift?.cause === 'lost-files') return true;
  return reset && (drift?.cause === 'by-hand' || (drift?.cause === 'left' && prune));
}

async function apply(
  sync: Sync,
  change: DesiredProject,
  { hash }: UnitsFromCommit,
  tree: GitCommitFiles,
): Promise<PlanWithLocations> {
  const { terminal, client, options, projects } = sync;
  const { number: base = 0, synced: before = null } =
    projects.find(({ project }) => project === change.project) ?? {};
  const request = { ...change.request, base, sync: { hash, before } };
  const planned = await fetchPlan(terminal, client, { ...change, request }, options);
  if (options.output === 'text') printPlan(terminal, planned, options);
  throwIfRefused(sync, planned);
  if (!options.force) await assertKeepsIgnoredFiles(client, tree, change, planned.plan);
  await storeSecrets(client, change);
  // Apply even without changes, so that the cluster records the hash in case of a later undo.
  const store = () => client.applyProject(change.project, request);
  const sender = { ...senderOf(sync), missing: planned.missing };
  await storeAfterBundleUpload(sender, change.bundles, store).catch((error: unknown) =>
    throwUnitErrors(terminal, change.locator, error),
  );
  return planned.plan;
}

function throwIfRefused({ terminal }: Sync, planned: FetchedPlan): void {
  if (planned.plan.refusals.length === 0) return;
  printPlanRefusals(terminal, planned);
  throw new CommandFailedError('nothing was changed');
}

interface Outcome {
  /** The applied plan, or null if nothing was applied. */
  readonly plan: PlanWithLocations | null;
  /** The drift before this sync. Null if there was none, or if the commit has new units. */
  readonly drift: Drift | null;
  /** A timer would repeat "Nothing new" in the journal twice a minute. */
  readonly isQuiet?: boolean;
}

const skippedAfterUndo: Outcome = { plan: null, drift: { cause: 'undo', units: [] } };

async function report(
  sync: Sync,
  content: UnitsFromCommit,
  { plan, drift, isQuiet }: Outcome,
): Promise<void> {
  const { commit, project } = content;
  const comparison = drift === null || drift.cause === 'left' ? 'matches' : 'differs';
  sync.attempt.stepOnFailure = null;
  await recordSource(sync, content, plan === null ? comparison : 'applied');
  await sync.attempt.finish('applied');

  const result = plan?.hasChanges === true ? 'begun' : 'unchanged';
  const { terminal, client } = sync;
  const { output } = sync.options;
  const isStuck = sync.projects.some((each) => each.project === project && each.state === 'stuck');
  const stuck = isStuck && result === 'unchanged' ? await client.rollout(project) : null;
  if (output !== 'text') {
    const rollout = stuck && (await new FailureLogCache(client).added(stuck));
    const outcome = { result, project, commit, plan, drift };
    return printData(terminal, output, { ...outcome, ...(rollout && { rollout }) });
  }
  if (stuck?.state === 'stuck') await printStuck(sync, stuck);
  if (plan !== null) {
    if (plan.hasChanges)
      terminal.print(`Revision ${plan.number} of ${project} is being rolled out.`);
    return;
  }
  if (isQuiet && drift === null) return;
  const noNews = `Nothing new for ${project} in ${commit.slice(0, 7)}`;
  if (drift === null) terminal.print(`${noNews}.`);
  else if (drift.cause === 'undo') terminal.print(`${noNews}: the rollback stays.`);
  else
    terminal.print(
      [`${noNews}, but the cluster differs from it:`, ...driftLines(drift)].join('\n'),
    );
}

/** The source is not recorded, because it names the last commit that a sync has accepted. */
async function reportHeld(
  { attempt, terminal, options: { output }, programName }: Sync,
  { project, commit }: UnitsFromCommit,
): Promise<void> {
  await attempt.finish('held');
  if (output !== 'text')
    return printData(terminal, output, {
      result: 'unchanged',
      project,
      commit,
      ...skippedAfterUndo,
    });
  terminal.print(
    `Commit ${commit.slice(0, 7)} is held, because it is from before the rollback of ${project}. To deploy it: ${programName} rollout retry ${project}`,
  );
}

/** Reports a stuck rollout. A sync does not wait for its rollout, so later syncs do this. */
async function printStuck(
  { terminal, client, programName }: Sync,
  rollout: RolloutBody,
): Promise<void> {
  const machineOf = machineLabeler(await client.machines());
  const needsPrune = rollout.units.some(({ to, state }) => to === null && state === 'done');
  const last = withMachineLabels(stuckRolloutMessage(rollout, programName, needsPrune), machineOf);
  for (const line of await new FailureLogCache(client).report(rollout, machineOf))
    terminal.printError(line);
  terminal.printError(escapeControls(`warning: ${last}`));
}
