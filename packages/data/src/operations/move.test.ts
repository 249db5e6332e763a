import type { DataOperationState } from '@muster/core';
import type { DataOperationHost } from './host.ts';
import { DataMove } from './move.ts';
import { initialState } from './state.ts';

test('a resumed move lets its earlier stop end before it plans, since the plan refuses a changing unit', async () => {
  const units = ['db.service', 'web.service'];
  const begun = initialState({ kind: 'move', unit: 'db.service', from: 'a', to: 'b', units }, 0);
  const state: DataOperationState = { ...begun, phase: 'stopped' };
  const calls: string[] = [];
  const host = {
    canceled: new AbortController().signal,
    state: () => state,
    save: async () => {},
    say: async () => {},
    shouldRetry: async () => false,
    helperOn: async (hostname: string) => ({ hostname }),
    steps: () => ({ lock: async () => () => {} }),
    cluster: {
      pins: async () => [],
      unit: async (name: string) => ({
        desiredState: name === 'db.service' ? 'loaded' : 'launched',
      }),
      awaitUnits: async (names: string[]) => calls.push(`await ${names.join()}`),
      dataMovePlan: async () => {
        calls.push('plan');
        throw new Error('the test ends here');
      },
    },
  };
  await expect(new DataMove(host as unknown as DataOperationHost).run()).rejects.toThrow(
    'ends here',
  );
  expect(calls).toEqual(['await db.service', 'plan']);
});
