import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { backoffMs } from '@muster/core/runtime/backoff';
import { succeeds, tryOrNull } from '@muster/core/runtime/errors';
import { formatTimeSpan } from '@muster/core/text/time-span';
import { BuildInterruptedError } from '@muster/builds/build-interrupted';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { DesiredProject } from '../projects/plan-project.ts';
import { syncCacheFile } from './commit-cache.ts';

/** The last failed build of a project. */
interface BuildFailure {
  /** Stands for all that could make another attempt succeed, such as the commit. */
  readonly inputs: string;
  readonly count: number;
  /** In ms since the epoch. */
  readonly at: number;
  readonly message: string;
}

/** The build was not run, because it has just failed. */
export class BuildPausedError extends CommandFailedError {}

const firstDelayMs = 5 * 60_000;
const maxDelayMs = 6 * 3_600_000;

/** Runs a project's build if it needs one, and records a failure. @throws {CommandFailedError} */
export async function buildCommit(
  change: DesiredProject,
  inputs: string,
  signal: AbortSignal,
): Promise<DesiredProject> {
  const { project, build } = change;
  if (build === undefined) return change;
  const file = failureFile(project);
  if (file === null) return build(signal);

  try {
    const built = await build(signal);
    succeeds(() => rmSync(file));
    return built;
  } catch (error) {
    const isInterrupted = signal.aborted || error instanceof BuildInterruptedError;
    if (isInterrupted || !(error instanceof CommandFailedError)) throw error;
    const count = (readFailure(project, inputs)?.count ?? 0) + 1;
    const failure: BuildFailure = { inputs, count, at: Date.now(), message: error.message };
    succeeds(() => writeFileSync(file, JSON.stringify(failure), { mode: 0o600 }));
    throw error;
  }
}

/**
 * A timer starts a sync twice a minute, so the same inputs are fetched and built again only after a
 * growing delay. Until then the sync fails, which keeps its alert.
 * @throws {BuildPausedError}
 */
export function throwIfBuildJustFailed(project: string, inputs: string): void {
  const failure = readFailure(project, inputs);
  if (failure === null) return;
  const { count, at, message } = failure;
  const passedMs = Date.now() - at;
  const leftMs = backoffMs(count, firstDelayMs, maxDelayMs) - passedMs;
  // If the clock was set back, the wait could be endless.
  if (leftMs <= 0 || passedMs < 0) return;
  const left = formatTimeSpan(Math.ceil(leftMs / 60_000) * 60_000);
  throw new BuildPausedError(
    `${message}. Without a new commit or "musterctl rollout retry ${project}", it is built again in ${left}`,
  );
}

function failureFile(project: string): string | null {
  return syncCacheFile(`failed-build-${project}.json`);
}

function readFailure(project: string, inputs: string): BuildFailure | null {
  const file = failureFile(project);
  if (file === null) return null;
  const saved = tryOrNull(() => JSON.parse(readFileSync(file, 'utf8')) as BuildFailure);
  return saved?.inputs === inputs ? saved : null;
}
