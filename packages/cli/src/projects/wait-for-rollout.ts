import { nullFor, UnreachableError } from '@muster/client';
import type { ApiClient } from '@muster/client';
import type { RolloutBody } from '@muster/protocol';
import { isUnavailable } from '../connection/is-unavailable.ts';
import { follow } from '../progress/follow.ts';
import type { RolloutProgress } from './rollout-progress.ts';

export interface RolloutWait {
  readonly project: string;
  /** The revision of the project. */
  readonly number: number;
  /** A revision of etcd at which the project has it. */
  readonly revision: number;
  /** The rollout is done when the project is gone. */
  readonly isDestroying: boolean;
  /** The user's limit, in seconds. */
  readonly timeout: number | undefined;
  /** For how long musterd or etcd may be unavailable; absent: the default of `follow`. */
  readonly patienceMs?: number;
  readonly progress: Pick<RolloutProgress, 'prepare' | 'show' | 'setStatus'> | null;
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
  const { project, revision, progress } = wait;
  let units = 0;
  let stuckSince: number | null = null;
  const ask = async (known: number, signal: AbortSignal) => {
    const isAtOnce = known < revision || stuckSince !== null;
    const rollout = await (
      isAtOnce
        ? client.rollout(project, Math.max(known, revision))
        : client.rolloutAfter(project, known, signal)
    ).catch(nullFor('not-found'));
    // A deployment that hangs is worse than one that fails, so a silent etcd uses up the patience.
    if (rollout?.silentSince !== undefined) throw new UnreachableError('etcd does not answer');
    if (rollout?.number === wait.number) await progress?.prepare(rollout);
    return { revision: rollout?.revision ?? revision, rollout };
  };
  const { result, last } = await follow({
    ...wait,
    ask,
    isOver: ({ rollout }) => {
      units = rollout?.units.length ?? 0;
      if (rollout?.number === wait.number) progress?.show(rollout);
      const now = resultOf(rollout, wait);
      if (now === 'stuck' && rollout?.units.some(({ failure }) => failure?.rollback)) return true;
      stuckSince = now === 'stuck' ? (stuckSince ?? performance.now()) : null;
      return now !== null && (stuckSince === null || performance.now() - stuckSince >= stuckMs);
    },
    // musterd computes each answer for all units, so a large rollout is asked for less often.
    pauseMs: (tookMs) => Math.min(3000, Math.max(250, units / 2)) - tookMs,
    onOutage: ({ message }) => progress?.setStatus(`${message}; trying again`),
  }).catch((error: unknown) => {
    if (!isUnavailable(error)) throw error;
    throw new UnreachableError(
      `${error.message}; the revision is stored, and its rollout needs no further command`,
    );
  });
  const rollout = last?.rollout ?? null;
  return { result: result === 'over' ? (resultOf(rollout, wait) ?? 'done') : result, rollout };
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
