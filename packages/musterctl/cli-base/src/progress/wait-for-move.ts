import type { ApiClient } from '@muster/client/client';
import { pollOperationOrThrow } from './poll-operation.ts';
import type { WaitContext } from './poll-operation.ts';

/** Waits until no move of the unit is under way. @returns why the move has failed, if it has */
export async function waitForMove(
  client: ApiClient,
  name: string,
  waiting: WaitContext,
): Promise<string | undefined> {
  let failure: string | undefined;
  await pollOperationOrThrow({
    throwsOnTimeout: true,
    ...waiting,
    ask: (known, signal) => client.movesAfter(Math.max(0, known), signal),
    pauseMs: () => 0,
    isOver: ({ moves }) => {
      const own = moves.find((each) => each.units.includes(name));
      failure ??= own?.failure;
      return own === undefined;
    },
    timedOut: () => `it is not there after ${waiting.timeout} s, and goes on`,
    goesOn: 'the move goes on',
  });
  return failure;
}
