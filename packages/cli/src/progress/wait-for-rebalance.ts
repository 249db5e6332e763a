import type { ApiClient } from '@muster/client';
import type { RebalanceBody } from '@muster/protocol';
import { OperationError } from '../args/errors.ts';
import { moveStartedLine } from '../output/rebalance-lines.ts';
import { pollOperationOrThrow } from './poll-operation.ts';
import type { WaitContext } from './poll-operation.ts';

type End = RebalanceBody['end'];

interface Waiting extends WaitContext {
  readonly machineOf: (id: string) => string;
  readonly printLine: (line: string) => void;
}

/**
 * Waits until a rebalance is over, and prints a line for each move when it begins.
 * @throws {OperationError} if the rebalance fails, is stopped, or times out
 * @throws {InterruptedError}
 */
export async function waitForRebalance(client: ApiClient, waiting: Waiting): Promise<void> {
  const { machineOf, printLine, timeout } = waiting;
  const printed = new Set<string>();
  const seen: { revision: number; end: End } = { revision: waiting.revision, end: null };
  await pollOperationOrThrow({
    throwsOnTimeout: true,
    ...waiting,
    ask: async (known, signal) => {
      const answer = await client.rebalanceAfter(known, signal);
      const hasEndedUnseen = known === 0 && answer.rebalance === null;
      if (hasEndedUnseen) seen.end ??= await endInEvents(client, seen.revision, signal);
      return answer;
    },
    pauseMs: () => 0,
    isOver: ({ revision, rebalance }) => {
      if (rebalance === null) return true;
      Object.assign(seen, { revision, end: rebalance.end });
      for (const move of rebalance.moves) {
        const line = moveStartedLine(move, machineOf);
        if (!printed.has(line)) printLine(line);
        printed.add(line);
      }
      return rebalance.end?.type === 'failed' && rebalance.moves.length === 0;
    },
    timedOut: () => `it is not over after ${timeout} s, and goes on`,
    goesOn: 'what was asked for goes on',
  });
  if (seen.end === null) return;
  const what = seen.end.type === 'failed' ? 'nothing more is moved' : 'it was stopped';
  throw new OperationError(`${what}: ${seen.end.reason}`);
}

/** Looks up how a rebalance ended in the events, in case its record vanished during an outage. */
async function endInEvents(client: ApiClient, after: number, signal: AbortSignal): Promise<End> {
  const types = ['rebalance-stopped', 'rebalance-failed', 'rebalance-over'];
  for await (const line of client.events({ after: String(after), types, follow: false }, signal)) {
    if (line.type !== 'event') continue;
    const { type, reason } = line.event;
    if (reason === null) return null;
    return { type: type === 'rebalance-failed' ? 'failed' : 'stopped', reason };
  }
  return null;
}
