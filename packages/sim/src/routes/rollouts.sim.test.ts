import { simulate } from '../simulation.ts';

// A run takes two seconds, but much longer if the machine is busy.
jest.setTimeout(240_000);

test.each([
  { seed: 1, scenario: 'rollouts', what: 'a second apply within CanarySec=' },
  { seed: 7, scenario: 'rollouts', what: 'a rename during a rolling update' },
  { seed: 17, scenario: 'rollouts', what: 'a drain during a rename' },
  { seed: 18, scenario: 'rollouts', what: 'a rename while an old instance restarts' },
  { seed: 21, scenario: 'rollouts', what: 'fewer instances during a blue-green update' },
  { seed: 78, scenario: 'blue-green', what: 'two versions that are both on standby' },
] as const)('seed $seed of $scenario violates nothing: $what', async ({ seed, scenario }) => {
  const options = { seed, scenario, minutes: 0.5, without: new Set<never>(), print: null };
  const { violation, trace } = await simulate(options);
  expect({ violation, trace }).toEqual({ violation: null, trace: [] });
});
