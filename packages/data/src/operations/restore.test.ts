import type { DataOperationState } from '@muster/core/model/data-operation';
import type { DataOperationHost } from './host.ts';
import { DataRestore } from './restore.ts';
import { initialState } from './state.ts';

test('a unit runs after a restore, although an apply has launched it while it could not start', async () => {
  const units = ['db.service'];
  const begun = initialState({ kind: 'restore', unit: 'db.service', to: 'a', units }, 0);
  let state: DataOperationState = {
    ...begun,
    phase: 'switching',
    launched: units,
    isInstalled: true,
  };
  const db = { desiredState: 'inactive', isGuarded: true, isRunning: false };
  // Like an agent, this tries to start the unit only when its desired state changes.
  const desire = (desiredState: string): void => {
    if (desiredState === db.desiredState) return;
    db.desiredState = desiredState;
    db.isRunning = desiredState === 'launched' && !db.isGuarded;
  };
  const run = async (step: string): Promise<void> => {
    if (step === 'sync') desire('launched');
    if (step === 'release') db.isGuarded = false;
  };
  const host = {
    canceled: new AbortController().signal,
    clock: { now: () => 0 },
    state: () => state,
    save: async (changes: Partial<DataOperationState>) => {
      state = { ...state, ...changes };
    },
    say: async () => {},
    assertInCharge: async () => {},
    helperOn: async (hostname: string) => ({ hostname }),
    steps: () => ({ lock: async () => () => {}, run }),
    cluster: {
      unit: async () => db,
      dataRestorePlan: async () => ({ sticky: [] }),
      writeUnits: async ([request]: [{ desiredState: string }]) => desire(request.desiredState),
      awaitUnits: async () => {},
    },
  };
  await new DataRestore(host as unknown as DataOperationHost).run();
  expect(db.isRunning).toBe(true);
});
