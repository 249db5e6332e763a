import type { RolloutBody } from '@muster/protocol/bodies';
import { clusterProblemLines } from '@muster/cli-base/output/problem-lines';
import { withAdviceForSync } from './attempt-lines.ts';

function adviceFor(unit: string, attempt: object): string[] {
  const example = { unit, machine: 'a'.repeat(32), since: 0 };
  const problem = {
    key: 'k',
    unitCount: 1,
    machines: [],
    since: null,
    code: 'job-failed',
    title: 'failed',
    why: '',
    units: [unit],
    example,
  };
  const rollout = { project: 'shop', attempt: { unit: 'sync.service', ...attempt } } as RolloutBody;
  const advised = withAdviceForSync(problem, rollout);
  const lines = clusterProblemLines({ causes: [advised], total: 1 });
  return lines.slice(2).map((line) => line.trim());
}

test('the advice for a failed sync says what a deployer may read, and what needs an admin', () => {
  const forAdmins = "An admin can read the sync's log: musterctl journal sync.service";
  expect(adviceFor('sync.service', {})).toEqual([forAdmins]);
  expect(adviceFor('sync.service', { lastFailure: 'build' })).toEqual([
    'See why the commit has failed: musterctl rollout log shop',
    forAdmins,
  ]);
});

test("the project's own units keep their advice", () => {
  expect(adviceFor('shop-web.service', { lastFailure: 'build' })).toEqual([
    'Read its log: musterctl journal --machine aaaaaaaa shop-web.service',
  ]);
});
