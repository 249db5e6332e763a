import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { ApiClient } from '@muster/client';
import type { ProjectsBody } from '@muster/protocol';
import { InterruptedError, OperationError } from '../args/errors.ts';
import { assertCurrent, explainOldVersion } from '../connection/assert-current.ts';
import type { Context } from '../connection/context.ts';
import { readDirectories } from '../directory/read-directory.ts';
import { printable } from '../output/plain-text.ts';
import { printData } from '../output/print-data.ts';
import { untilInterrupted } from '../progress/until-interrupted.ts';
import { changeOf } from '../projects/directory-change.ts';
import type { LocatedPlan } from '../projects/located-plan.ts';
import { explainRefusal, fetchPlan, printPlan, printRefusals } from '../projects/plan-project.ts';
import type { ProjectChange } from '../projects/plan-project.ts';
import type { PlanOptions } from '../projects/project-options.ts';
import { fetchCommit, readHead } from './branch.ts';
import type { Branch } from './branch.ts';
import { Git } from './git.ts';
import { hashOf, LastRead } from './last-read.ts';
import type { CommitSummary } from './last-read.ts';

export interface SyncOptions extends PlanOptions, Branch {
  readonly path?: readonly string[];
  /** The global option --timeout, in seconds. */
  readonly timeout?: number;
}

interface Sync extends Context {
  readonly client: ApiClient;
  readonly options: SyncOptions;
  /** As they were before git was asked, so that the slower of two runs is refused. */
  readonly projects: ProjectsBody['projects'];
}

/** A git that hangs would keep the timer from ever starting the next run. */
const defaultTimeoutSeconds = 300;

/** Applies the last commit of a branch, unless its units are those that a sync brought last. */
export async function syncProject(
  context: Context,
  client: ApiClient,
  options: SyncOptions,
): Promise<void> {
  const { projects } = await client.projects().catch(explainOldVersion);
  assertCurrent(context, client);
  const directory = mkdtempSync(path.join(tmpdir(), 'muster-sync-'));
  const limit = AbortSignal.timeout(Math.ceil((options.timeout ?? defaultTimeoutSeconds) * 1000));
  try {
    const isInterrupted = await untilInterrupted((signal) => {
      return follow(
        { ...context, client, options, projects },
        new Git(directory, AbortSignal.any([signal, limit])),
      );
    });
    if (isInterrupted) throw new InterruptedError('interrupted');
  } finally {
    context.terminal.progress(null);
    rmSync(directory, { recursive: true, force: true });
  }
}

async function follow(sync: Sync, git: Git): Promise<void> {
  const { options, projects, terminal } = sync;
  const { url, branch, signed, path: paths = ['.'] } = options;
  const isKnown = ({ project, hash }: CommitSummary): boolean =>
    projects.some((each) => each.project === project && each.synced === hash);
  const lastRead = new LastRead([url, branch, signed, paths, options.project]);
  const last = lastRead.load();
  terminal.progress('Fetching the branch');
  if (last !== null && isKnown(last) && last.commit === (await readHead(git, options)))
    return report(sync, last, null);
  const { id, subject, tree } = await fetchCommit(git, options);
  try {
    const change = changeOf(
      await readDirectories(paths, tree),
      { id: id.slice(0, 7), subject },
      options,
    );
    const summary = { commit: id, project: change.project, hash: hashOf(change.request.units) };
    lastRead.save(summary);
    await report(sync, summary, isKnown(summary) ? null : await apply(sync, change, summary));
  } catch (error) {
    terminal.printError(printable(`Cannot apply commit ${id.slice(0, 7)} "${subject}".`));
    if (options.path === undefined)
      terminal.printError('Without --path, its top directory is read.');
    throw error;
  }
}

async function apply(
  sync: Sync,
  change: ProjectChange,
  { hash }: CommitSummary,
): Promise<LocatedPlan> {
  const { terminal, client, options, projects } = sync;
  const { number: base = 0, synced: before = null } =
    projects.find(({ project }) => project === change.project) ?? {};
  const request = { ...change.request, base, sync: { hash, before } };
  const planned = await fetchPlan(terminal, client, { ...change, request });
  if (options.output === 'text') printPlan(terminal, planned, options);
  if (planned.plan.refusals.length > 0) {
    printRefusals(terminal, planned);
    throw new OperationError('nothing was changed');
  }
  // Also without changes, the cluster has to note the hash: these units may be undone later.
  await client
    .applyProject(change.project, request)
    .catch((error: unknown) => explainRefusal(terminal, change.locator, error));
  return planned.plan;
}

/** @param plan - null: there was no news */
async function report(
  { terminal, projects, options: { output } }: Sync,
  { commit, project }: CommitSummary,
  plan: LocatedPlan | null,
): Promise<void> {
  const result = plan?.hasChanges === true ? 'begun' : 'unchanged';
  if (output !== 'text') return printData(terminal, output, { result, project, commit, plan });
  const isUndone = projects.some((each) => each.project === project && each.restores !== null);
  if (plan === null)
    terminal.print(
      `Nothing new for ${project} in ${commit.slice(0, 7)}${isUndone ? ': the undo stays' : ''}.`,
    );
  else if (plan.hasChanges)
    terminal.print(`Revision ${plan.number} of ${project} is being rolled out.`);
}
