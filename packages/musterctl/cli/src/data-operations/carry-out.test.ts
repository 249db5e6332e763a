import type { CommandContext } from '@muster/cli-base/connection/context';
import { awaitOutcome } from './carry-out.ts';

const unit = 'db.service';
const request = { kind: 'restore', unit, to: 'a', nameOf: String, waitForStart: false } as const;
const state = { phase: 'over', units: [unit], oldData: [] } as const;
const outcome = { state, launched: [unit], revision: 1 };
const context = {
  connect: () => {
    throw new Error('the cluster was asked');
  },
} as unknown as CommandContext;

test('--no-wait-for-start returns without asking how the units start', async () => {
  expect(await awaitOutcome(context, request, outcome)).toBe(state);
});

test('it still waits for a restore that ran in musterctl', async () => {
  const waiting = awaitOutcome(context, request, { ...outcome, ranInClient: true });
  await expect(waiting).rejects.toThrow('the cluster was asked');
});
