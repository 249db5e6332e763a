import type { ApiClient } from '@muster/client';
import type { RebalanceBegunBody, RebalanceBody } from '@muster/protocol';
import { InterruptedError, OperationError } from '../args/errors.ts';
import { movingLine } from '../output/rebalance-lines.ts';
import { untilInterrupted } from '../progress/until-interrupted.ts';

interface Waiting {
  readonly begun: RebalanceBegunBody;
  /** null: no limit. */
  readonly limitMs: number | null;
  readonly machineOf: (id: string) => string;
  readonly printLine: (line: string) => void;
}

/**
 * Waits until a rebalance is over, and prints a line for each move when it begins.
 * @throws {OperationError} if the rebalance fails, is stopped, or takes longer than the limit
 * @throws {InterruptedError}
 */
export async function waitForRebalance(client: ApiClient, waiting: Waiting): Promise<void> {
  const { limitMs } = waiting;
  const limit = limitMs === null ? null : AbortSignal.timeout(limitMs);
  let end: RebalanceBody['end'] = null;
  const isInterrupted = await untilInterrupted(async (interrupt) => {
    const signal = limit === null ? interrupt : AbortSignal.any([interrupt, limit]);
    try {
      end = await follow(client, waiting, signal);
    } catch (error) {
      if (limit?.aborted !== true) throw error;
      throw new OperationError(`it is not over after ${(limitMs ?? 0) / 1000} s, and goes on`);
    }
  });
  if (isInterrupted) throw new InterruptedError('interrupted; what was asked for goes on');
  throwUnlessDone(end);
}

/** @returns the reason why the rebalance ended early, or null if it is complete */
async function follow(
  client: ApiClient,
  { begun, machineOf, printLine }: Waiting,
  signal: AbortSignal,
): Promise<RebalanceBody['end']> {
  const printed = new Set<string>();
  let end: RebalanceBody['end'] = null;
  for (let lastRevision = begun.revision; ;) {
    const { revision, rebalance } = await client.rebalanceAfter(lastRevision, signal);
    // This musterd has not seen the new rebalance in etcd yet.
    if (revision < begun.revision) continue;
    lastRevision = revision;
    if (rebalance === null) return end;
    ({ end } = rebalance);
    for (const move of rebalance.moves) {
      const line = movingLine(move, machineOf);
      if (!printed.has(line)) printLine(line);
      printed.add(line);
    }
    if (end?.type === 'failed' && rebalance.moves.length === 0) return end;
  }
}

function throwUnlessDone(end: RebalanceBody['end']): void {
  if (end === null) return;
  const what = end.type === 'failed' ? 'nothing more is moved' : 'it was stopped';
  throw new OperationError(`${what}: ${end.reason}`);
}
