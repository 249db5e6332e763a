import type { ApiClient } from '@muster/client/client';
import { describeAttempt } from '@muster/core/status/follow-phrase';
import { escapeControls } from '@muster/core/text/printable';
import type {
  AttemptBody,
  AttemptLogBody,
  ClusterProblemsBody,
  ProjectsBody,
  RolloutBody,
} from '@muster/protocol/bodies';

type Problem = ClusterProblemsBody['causes'][number];

const shownLines = 15;

/** Returns the lines about a sync's latest commit. There are none once it is deployed. */
export function attemptLines(attempt: AttemptBody | undefined): string[] {
  if (attempt === undefined || attempt.phase === 'deployed') return [];
  const { project, phase, reason } = attempt;
  const retry = `musterctl rollout retry ${project}`;
  const advice = [
    phase === 'held' && reason !== 'replaced' && `Push a new commit, or deploy this one: ${retry}`,
    reason === 'build' && `Push a correction, or build it again: ${retry}`,
  ];
  return [
    escapeControls(`  Commit: ${describeAttempt(attempt)}`),
    ...advice.flatMap((line) => (line ? `    ${line}` : [])),
  ];
}

/** A sync is a unit of another project, so a deployer cannot follow the usual advice to read its log. */
export function withAdviceForSync(
  problem: Problem,
  { project, attempt, follows }: Pick<RolloutBody, 'project' | 'attempt' | 'follows'>,
): Problem {
  const { example, ...rest } = problem;
  if (example === undefined || example.unit !== (attempt ?? follows)?.unit) return problem;
  const advice = [
    attempt?.lastFailure && `See why the commit has failed: musterctl rollout log ${project}`,
    `An admin can read the sync's log: musterctl journal ${example.unit}`,
    problem.remedy,
  ];
  return { ...rest, remedy: advice.filter(Boolean).join('\n') };
}

/** The lines of `musterctl status` for the latest commits that are not deployed. */
export function undeployedCommitLines({ projects, firstAttempts = [] }: ProjectsBody): string[] {
  return [...projects.flatMap(({ attempt }) => attempt ?? []), ...firstAttempts]
    .filter(({ phase }) => phase !== 'deployed' && phase !== 'rolling-out')
    .map((each) => escapeControls(`  Commit of ${each.project}: ${describeAttempt(each)}`));
}

/** Returns the end of the output of a running build or a failed sync, if the caller may read it. */
export async function attemptOutputLines(
  client: Pick<ApiClient, 'attemptLog'>,
  attempt: AttemptBody | undefined,
): Promise<string[]> {
  if (attempt === undefined) return [];
  const { project, commit, phase, reason } = attempt;
  const hasCurrentOutput = phase === 'building' || hasEndedWithSyncFailure(attempt);
  if (!hasCurrentOutput) return [];
  // Readers are refused, and the status is of use without the output.
  const body = await client.attemptLog(project).catch(() => null);
  if (body?.commit !== commit) return [];
  const isAboutBuild = phase === 'building' || reason === 'build';
  const lines = attemptLogLines(isAboutBuild ? body : { ...body, log: '' });
  if (lines.length === 0) return [];
  const more = lines.length > shownLines ? [`  All of it: musterctl rollout log ${project}`] : [];
  const shown = lines.slice(-shownLines).map((line) => `  ${line}`);
  return ['', `Output for commit ${commit.slice(0, 7)}:`, ...shown, ...more];
}

/**
 * Whether the commit is not deployed because the sync itself has failed, as in a fetch or a build.
 *
 * Neither field shows that alone. `reason` is also set if the commit waits, is held or has failed in
 * its rollout, which the sync's output does not explain. `lastFailure` stays while a sync tries again.
 */
function hasEndedWithSyncFailure({ reason, lastFailure }: AttemptBody): boolean {
  return lastFailure !== undefined && reason === lastFailure;
}

/** Returns the output of the build, followed by the error of the sync. */
export function attemptLogLines({ log, error }: Pick<AttemptLogBody, 'log' | 'error'>): string[] {
  const hidden = "Only admins can read the sync's own message, because it runs as an admin.";
  const text = `${log}${error ?? hidden}`.trimEnd();
  return text === '' ? [] : text.split('\n').map(escapeControls);
}

/** Returns the lines about the first commit of a project that does not exist yet, if there is one. */
export async function firstAttemptLines(client: ApiClient, project: string): Promise<string[]> {
  const body = await client.projects().catch(() => null);
  const attempt = body?.firstAttempts?.find((each) => each.project === project);
  if (attempt === undefined) return [];
  const output = await attemptOutputLines(client, attempt);
  return [`Project ${project} has no revision yet.`, ...attemptLines(attempt), ...output];
}
