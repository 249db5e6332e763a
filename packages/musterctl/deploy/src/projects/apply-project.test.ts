import type { RolloutBody } from '@muster/protocol/bodies';
import { followRollout } from './apply-project.ts';

const rollback = { state: 'done', reason: null } as const;
const failed: RolloutBody = {
  revision: 10,
  project: 'shop',
  number: 2,
  origin: { by: 'root' },
  subject: null,
  restores: null,
  state: 'stuck',
  why: 'web.service: 1/FAILURE',
  stuckAt: { code: 'failed', unit: 'web.service' },
  since: null,
  synced: null,
  completed: [1],
  units: [
    {
      unit: 'web.service',
      to: 'launched',
      machines: ['m1'],
      reason: '1/FAILURE',
      state: 'failed',
      failure: { machine: 'm1', invocationId: null, rollback },
    },
  ],
};

/** Follows revision 2 of `apply -o json`. The client can only read. */
async function follow(rollout: RolloutBody) {
  const printed: string[] = [];
  const routes = { revision: 10, routes: [], proxies: [] };
  const apply = {
    client: { rollout: async () => rollout, routes: async () => routes },
    terminal: {
      print: (text: string) => printed.push(text),
      printError: () => {},
      progress: () => {},
    },
    programName: 'musterctl',
    project: 'shop',
    machineOf: (id: string) => id,
    request: {},
    plan: { changes: [] },
    options: { output: 'json' },
  } as unknown as Parameters<typeof followRollout>[0];
  const message = await followRollout(apply, { number: 2, revision: 10 }).catch(String);
  return { message, results: printed.map((text) => JSON.parse(text).result) };
}

test.each<[Partial<RolloutBody>, string]>([
  [{ notUndone: 'it has data' }, 'The revision is not rolled back: it has data. Correct it, or: '],
  [{ notUndone: 'it is the first', completed: [] }, 'Correct it, and apply again'],
  [{}, 'Correct it, or: musterctl rollout undo'],
])('apply says why the leader leaves a failed revision in place: %j', async (more, why) => {
  expect(await follow({ ...failed, ...more })).toEqual({
    message: expect.stringContaining(`1/FAILURE. ${why}`),
    results: ['stuck'],
  });
});

test("apply reports the leader's rollback", async () => {
  const undoes = { number: 2, why: 'it crashed' };
  const undo = { number: 3, state: 'done' as const, completed: [1, 3], units: [], undoes };
  expect(await follow({ ...failed, ...undo })).toEqual({
    message: expect.stringContaining('2 of shop has failed: it crashed. The units of revision 1'),
    results: ['undone'],
  });
});
