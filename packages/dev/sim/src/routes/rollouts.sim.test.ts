import { simulate } from '../simulation.ts';

// A run takes two seconds, but much longer if the machine is busy.
jest.setTimeout(240_000);

test.each([
  { seed: 1, scenario: 'rollouts', what: 'a second apply within CanarySec=' },
  { seed: 7, scenario: 'rollouts', what: 'a rename during a rolling update' },
  { seed: 17, scenario: 'rollouts', what: 'a drain during a rename' },
  { seed: 18, scenario: 'rollouts', what: 'a rename while an old instance restarts' },
  { seed: 21, scenario: 'rollouts', what: 'fewer instances during a blue-green update' },
  { seed: 3197, scenario: 'rollouts', what: 'a rename while only a surge copy has the version' },
  { seed: 3631, scenario: 'rollouts', what: 'a new secret while the other instance is on standby' },
  { seed: 4009, scenario: 'rollouts', what: 'a rollback while a pruned instance restarts' },
  { seed: 4097, scenario: 'rollouts', what: 'only the surge copy of a pruned instance is up' },
  { seed: 10118, scenario: 'rollouts', what: 'the machine of all surge copies is lost' },
  { seed: 10193, scenario: 'rollouts', what: 'a bad version while a surge copy is lost' },
  { seed: 10143, scenario: 'rollouts', what: 'no machine is left for a moving worker' },
  { seed: 10203, scenario: 'rollouts', what: 'going back prunes an added instance' },
  { seed: 78, scenario: 'blue-green', what: 'two versions that are both on standby' },
  { seed: 1017, scenario: 'blue-green', what: 'a surge copy that starts after a boot' },
  { seed: 1038, scenario: 'blue-green', what: 'a surge copy whose address is not published yet' },
  { seed: 1182, scenario: 'blue-green', what: 'a moved unit fails while its old copy drains' },
  { seed: 20024, scenario: 'rollouts', what: 'the surge copies end after an early switch' },
  {
    seed: 20074,
    scenario: 'blue-green',
    what: 'a unit moves to the leader, which then loses power',
  },
  { seed: 20106, scenario: 'rollouts', what: 'an instance passes its check only for a moment' },
  { seed: 20190, scenario: 'blue-green', what: 'an undo to a version that has become unhealthy' },
  { seed: 90121, scenario: 'blue-green', what: 'a route is removed, and added during that move' },
] as const)('seed $seed of $scenario violates nothing: $what', async ({ seed, scenario }) => {
  const options = { seed, scenario, minutes: 0.5, without: new Set<never>(), print: null };
  const { violation, trace } = await simulate(options);
  expect({ violation, trace }).toEqual({ violation: null, trace: [] });
});
