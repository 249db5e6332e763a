import type { RequestedMove } from '@muster/core/model/move';
import { ChangingCluster, unhealthy, versionOf } from '../testing/changing-cluster.ts';

const web = [1, 2, 3].map((i) => `web@${i}.service`);
const some = web.slice(0, 2);
const checked = 'Check=tcp:80';

let cluster: ChangingCluster;
let fleet: string;

function begin(options: string): void {
  fleet = options;
  cluster = new ChangingCluster();
  for (const id of ['m1', 'm2', 'm3', 'm4']) cluster.machine(id);
  for (const name of web) cluster.file(name, versionOf('v1', options));
  cluster.run(3_000);
}

/** Without a version, the units are only restarted. */
function roll(names: readonly string[], id: string, version?: string): ChangingCluster {
  for (const name of names) cluster.roll(name, version && versionOf(version, fleet), id);
  return cluster;
}

describe('while the failure of another instance keeps the record', () => {
  function failAndCorrect(options: string): void {
    begin(options);
    roll(web, 'a', 'sick').run(20_000);
    expect(roll(some, 'b', 'v2').run(30_000).versions()).toEqual(['v2', 'v2', 'v1']);
  }

  test('a complete change is not taken back', () => {
    failAndCorrect(checked);
    cluster.reports.set('web@1 v2', unhealthy);
    expect(cluster.run(5_000).versions()).toEqual(['v2', 'v2', 'v1']);
  });

  test('its file is the last good one', () => {
    failAndCorrect(checked);
    expect(roll(some, 'c', 'broken').run(5_000).versions()).toEqual(['v2', 'v2', 'v1']);
  });

  test('so is a forced file that works', () => {
    failAndCorrect(checked);
    for (const name of some) cluster.file(name, versionOf('v3', checked));
    cluster.run(5_000);
    expect(roll(some, 'c', 'broken').run(5_000).versions()).toEqual(['v3', 'v3', 'v1']);
  });

  test('the canary of the failed change does not delay other changes', () => {
    failAndCorrect(`${checked}\nCanarySec=10s`);
    roll(some, 'c').run(5_000);
    const restarts = some.flatMap((name) => [...(cluster.assignments.get(name)?.values() ?? [])]);
    expect(restarts).toMatchObject([{ restarts: 1 }, { restarts: 1 }]);
  });
});

describe('a rolling restart during a change', () => {
  test('does not hide the failure of the new file', () => {
    begin(checked);
    roll(web, 'a', 'v2').run(4_500);
    roll(web, 'b').run(500).reports.set('web@1 v2', unhealthy);
    expect(cluster.run(5_000).versions()).toEqual(['v1', 'v2', 'v2']);
  });

  test('whose move has failed is not lifted by the old copy', () => {
    begin('MaxUnavailable=0');
    roll(web, 'a', 'v2').run(2_500);
    roll(web, 'b');
    const [unit = ''] = web;
    const [from = ''] = cluster.where()[unit] ?? [];
    const move: RequestedMove = {
      units: [unit],
      from,
      to: 'm4',
      order: 'successor-first',
      reason: 'it has failed',
      revisions: [],
      asker: { type: 'rolling', unitRevision: cluster.units.get(unit)?.modRevision ?? 0 },
      failedOn: ['m4'],
      isOver: true,
    };
    cluster.moves = { moves: [move], modRevision: cluster.revision++ };
    const stored = cluster.run(500).changes.get('web@.service');
    expect(stored?.failures).toHaveLength(1);
    expect(cluster.run(10_000).changes.get('web@.service')).toEqual(stored);
  });
});
