import { ApiError } from '@muster/client/api-error';
import { UnreachableError } from '@muster/client/endpoint';
import type { RolloutBody } from '@muster/protocol/bodies';
import { waitForRollout } from './wait-for-rollout.ts';
import type { RolloutWaitOptions } from './wait-for-rollout.ts';

type Answer = Partial<RolloutBody> | Error;

const rolling: RolloutBody = {
  revision: 10,
  project: 'shop',
  number: 2,
  origin: { by: 'root@node-1' },
  subject: null,
  restores: null,
  state: 'rolling',
  why: null,
  since: null,
  synced: null,
  completed: [1],
  units: [],
};
const gone = new ApiError(404, { error: { code: 'not-found', message: 'no such project' } });
const down = new UnreachableError('musterd does not answer');

/** Waits for revision 2. The last of the answers is repeated. */
async function resultAfter(
  answers: Answer[],
  more: Partial<RolloutWaitOptions> = {},
): Promise<string> {
  const next = async (): Promise<RolloutBody> => {
    const answer = answers.length > 1 ? answers.shift() : answers[0];
    if (answer instanceof Error) throw answer;
    return { ...rolling, ...answer };
  };
  const wait = { ...rolling, isDestroying: false, timeout: undefined, progress: null };
  return (
    await waitForRollout(
      { rollout: next, rolloutAfter: next, events: jest.fn() },
      { ...wait, ...more },
    )
  ).result;
}

test.each<[string, Answer[], string]>([
  ['a unit fails', [{}, { state: 'stuck' }], 'stuck'],
  ['another revision comes first', [{ number: 3, state: 'done', completed: [3] }], 'superseded'],
  ['another revision comes afterwards', [{ number: 3, state: 'stuck', completed: [2] }], 'done'],
  ['a unit is down for a moment', [{ state: 'stuck' }, { state: 'done' }], 'done'],
  ['the project is destroyed', [gone], 'superseded'],
  ['musterd is restarted', [{}, down, { state: 'done' }], 'done'],
  ['etcd is silent', [{ state: 'stuck', silentSince: 1 }, { state: 'done' }], 'done'],
  ['an answer is older than the apply', [{ revision: 9, number: 1 }, { state: 'done' }], 'done'],
])('the result when %s', async (_, answers, result) => {
  expect(await resultAfter(answers)).toBe(result);
});

test('a destroy is done only when the project is gone', async () => {
  expect(await resultAfter([{ state: 'done' }], { isDestroying: true, timeout: 0.001 })).toBe(
    'timed-out',
  );
  expect(await resultAfter([gone], { isDestroying: true })).toBe('done');
});

test('a long outage ends the waiting', async () => {
  await expect(resultAfter([down], { outageTimeoutMs: 1 })).rejects.toThrow(
    'the revision is stored',
  );
});
