import type { DataOperationState } from '@muster/core/model/data-operation';
import { LockRefusedError, MachineAbsentError } from './host.ts';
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

test('a move that was being undone starts its units at once, also while errors are retried', async () => {
  const units = ['db.service'];
  const begun = initialState({ kind: 'move', unit: 'db.service', from: 'a', to: 'b', units }, 0);
  const state = { ...begun, phase: 'reverting', launched: units, error: 'the disk is full' };
  const shouldRetry = jest.fn().mockResolvedValueOnce(true).mockResolvedValue(false);
  const writeUnits = jest.fn();
  const host = {
    state: () => state,
    save: async () => {},
    say: async () => {},
    hostnameOf: String,
    shouldRetry,
    cluster: {
      pins: async () => [{ unit: 'db.service', machine: 'a' }],
      unit: async () => ({ desiredState: 'loaded' }),
      writeUnits,
    },
  };
  await expect(new DataMove(host as unknown as DataOperationHost).run()).rejects.toThrow('is full');
  expect(writeUnits).toHaveBeenCalledWith([{ name: 'db.service', desiredState: 'launched' }]);
  expect(shouldRetry).not.toHaveBeenCalled();
});

test('a move whose source is lost keeps a copy that a former leader has locked too long to check', async () => {
  const units = ['db.service'];
  const begun = initialState({ kind: 'move', unit: 'db.service', from: 'a', to: 'b', units }, 0);
  const state = { ...begun, phase: 'reverting', attempts: 1, paths: ['/db'], error: 'a is down' };
  const lock = jest.fn().mockRejectedValueOnce(new LockRefusedError('locked'));
  const run = jest.fn();
  const host = {
    state: () => state,
    save: async () => {},
    assertInCharge: async () => {},
    hostnameOf: String,
    shouldRetry: async () => false,
    helperOn: async (hostname: string) => {
      if (hostname === 'a') throw new MachineAbsentError('a', 'a');
      return { hostname };
    },
    steps: () => ({ lock, run }),
    cluster: { pins: async () => [{ unit: 'db.service', machine: 'a' }] },
  };
  await expect(new DataMove(host as unknown as DataOperationHost).run()).rejects.toThrow('is down');
  expect(lock).toHaveBeenCalled();
  expect(run).not.toHaveBeenCalled();
});
