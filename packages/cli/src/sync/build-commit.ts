import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { backoffMs, formatTimeSpan, succeeds, tryOrNull } from '@muster/core';
import { CommandFailedError } from '../args/errors.ts';
import type { DesiredProject } from '../projects/plan-project.ts';
import { syncCacheFile } from './commit-cache.ts';

/** The last failed build of a project. */
interface BuildFailure {
  /** The keys of the outputs, which stand for all that goes into the build. */
  readonly keys: string;
  readonly count: number;
  /** In ms since the epoch. */
  readonly at: number;
  readonly message: string;
}

const firstDelayMs = 5 * 60_000;
const maxDelayMs = 6 * 3_600_000;

/**
 * Runs a project's build if it needs one. A timer starts a sync every minute, so the same inputs are
 * built again only after a growing delay. Until then the sync fails, which keeps its alert.
 * @throws {CommandFailedError}
 */
export async function buildUnlessJustFailed(
  change: DesiredProject,
  signal: AbortSignal,
): Promise<DesiredProject> {
  const { project, build, unbuilt = [] } = change;
  if (build === undefined) return change;
  const file = syncCacheFile(`failed-build-${project}.json`);
  if (file === null) return build(signal);

  const keys = [...unbuilt].join();
  const saved = tryOrNull(() => JSON.parse(readFileSync(file, 'utf8')) as BuildFailure);
  const last = saved?.keys === keys ? saved : null;
  if (last !== null) throwUnlessDue(last);

  try {
    const built = await build(signal);
    succeeds(() => rmSync(file));
    return built;
  } catch (error) {
    if (!(error instanceof CommandFailedError) || signal.aborted) throw error;
    const failure = { keys, count: (last?.count ?? 0) + 1, at: Date.now(), message: error.message };
    succeeds(() => writeFileSync(file, JSON.stringify(failure), { mode: 0o600 }));
    throw error;
  }
}

function throwUnlessDue({ count, at, message }: BuildFailure): void {
  const passedMs = Date.now() - at;
  const leftMs = backoffMs(count, firstDelayMs, maxDelayMs) - passedMs;
  // If the clock was set back, the wait could be endless.
  if (leftMs <= 0 || passedMs < 0) return;
  const left = formatTimeSpan(Math.ceil(leftMs / 60_000) * 60_000);
  throw new CommandFailedError(`${message}. Without a new commit, it is built again in ${left}`);
}
