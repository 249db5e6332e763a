import { setTimeout as sleep } from 'node:timers/promises';
import { ApiError, UnreachableError } from '@muster/client';
import type { ApiClient } from '@muster/client';
import type { RolloutBody } from '@muster/protocol';
import { isUnavailable } from '../connection/is-unavailable.ts';
import { untilInterrupted } from '../progress/until-interrupted.ts';
import type { RolloutProgress } from './rollout-progress.ts';

export interface RolloutWait {
  readonly project: string;
  /** The revision of the project. */
  readonly number: number;
  /** A revision of etcd at which the project has it. */
  readonly revision: number;
  /** The rollout is done when the project is gone. */
  readonly isDestroying: boolean;
  /** null: no limit. */
  readonly limitMs: number | null;
  /** For how long musterd or etcd may be unavailable. */
  readonly outageMs: number;
  readonly progress: Pick<RolloutProgress, 'show' | 'setStatus'> | null;
}

export interface RolloutEnd {
  readonly result: 'done' | 'stuck' | 'superseded' | 'timed-out' | 'interrupted';
  /** The last answer. null: there was none, or the project is gone. */
  readonly rollout: RolloutBody | null;
}

/** A unit that its machine is about to start again makes a rollout look stuck for a moment. */
const stuckMs = 2000;

type Client = Pick<ApiClient, 'rollout' | 'rolloutAfter'>;

/**
 * Follows a rollout until it ends, or the user does not want to wait any longer.
 * @throws {UnreachableError} after a long outage
 */
export async function waitForRollout(client: Client, wait: RolloutWait): Promise<RolloutEnd> {
  let end: RolloutEnd = { result: 'timed-out', rollout: null };
  let stuckSince: number | null = null;
  const stop = new AbortController();
  const timer = wait.limitMs === null ? undefined : setTimeout(() => stop.abort(), wait.limitMs);
  const isInterrupted = await untilInterrupted(async (interrupt) => {
    interrupt.addEventListener('abort', () => stop.abort());
    try {
      for await (const rollout of answers(client, wait, stop.signal)) {
        if (rollout?.number === wait.number) wait.progress?.show(rollout);
        const result = resultOf(rollout, wait);
        stuckSince = result === 'stuck' ? (stuckSince ?? performance.now()) : null;
        const isOver =
          result !== null && (stuckSince === null || performance.now() - stuckSince >= stuckMs);
        end = { result: isOver ? result : 'timed-out', rollout };
        if (isOver) return;
      }
    } catch (error) {
      if (!stop.signal.aborted) throw error;
    } finally {
      clearTimeout(timer);
    }
  });
  return isInterrupted ? { ...end, result: 'interrupted' } : end;
}

/** Returns null while the rollout is under way. */
function resultOf(
  rollout: RolloutBody | null,
  { number, isDestroying }: RolloutWait,
): RolloutEnd['result'] | null {
  // A lower number belongs to a new project of the same name.
  if (rollout === null || rollout.number < number) return isDestroying ? 'done' : 'superseded';
  if (rollout.number > number) return rollout.completed.includes(number) ? 'done' : 'superseded';
  if (rollout.state === 'stuck') return 'stuck';
  return rollout.state === 'done' && !isDestroying ? 'done' : null;
}

/** Yields the current answers of musterd, and null when the project is gone. */
async function* answers(
  client: Client,
  { project, revision, outageMs, progress }: RolloutWait,
  signal: AbortSignal,
): AsyncGenerator<RolloutBody | null> {
  let last: RolloutBody | null = null;
  let failingSince: number | null = null;
  for (;;) {
    const begin = performance.now();
    try {
      const answer: RolloutBody = await (last === null ||
      last.state === 'stuck' ||
      failingSince !== null
        ? client.rollout(project, last?.revision ?? revision)
        : client.rolloutAfter(project, last.revision, signal));
      if (answer.silentSince !== undefined) throw new UnreachableError('etcd does not answer');
      failingSince = null;
      if (answer.revision >= revision) {
        last = answer;
        yield answer;
      }
    } catch (error) {
      signal.throwIfAborted();
      if (error instanceof ApiError && error.code === 'not-found') return yield null;
      if (!isUnavailable(error)) throw error;
      failingSince ??= performance.now();
      if (performance.now() - failingSince >= outageMs) {
        throw new UnreachableError(
          `${error.message}; the revision is stored, and its rollout needs no further command`,
        );
      }
      progress?.setStatus(`${error.message}; trying again`);
    }
    const restMs = intervalMs(last?.units.length ?? 0) - (performance.now() - begin);
    await sleep(Math.max(0, restMs), undefined, { signal });
  }
}

/** musterd computes each answer for all units, so a large rollout is asked for less often. */
function intervalMs(units: number): number {
  return Math.min(3000, Math.max(250, units / 2));
}
