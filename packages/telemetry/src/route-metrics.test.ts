import { RoutedCluster, shop } from '../../api/src/testing/routed-cluster.ts';
import { realClock } from '../../registry/src/store/real-clock.ts';
import { countMaintenanceAndMoves } from '../../scheduler/src/leader/plan-counts.ts';
import { MadeUpCluster } from '../../api/src/testing/made-up-cluster.ts';
import { createMetrics } from './metrics.ts';

let made: MadeUpCluster;

beforeEach(async () => {
  made = await MadeUpCluster.open(3, 0);
});
afterEach(() => made.api.close());

test('a leader has the metrics of routes, as long as it leads', async () => {
  const routed = new RoutedCluster(made);
  const metrics = createMetrics(realClock());
  const lines = async () => (await metrics.page.render()).match(/(?<=^muster_route_).*/gm);
  const plan = async (): Promise<void> => {
    const snapshot = await routed.snapshot();
    const counts = { units: 4, machines: 3, unplaced: 0, absent: 0, isBraked: false };
    metrics.scheduler.planned({ ...counts, ...countMaintenanceAndMoves(snapshot), snapshot });
  };
  routed.startShop();
  await plan();
  expect(await lines()).toContain(`certificate_missing{host="${shop}"} 1`);
  routed.startProxies();
  routed.certify(3);
  routed.load(0);
  routed.setCopy(1, { isUp: false });
  await plan();
  expect(await lines()).toEqual([
    `copies_up{route="${shop}"} 2`,
    `copies_wanted{route="${shop}"} 3`,
    `proxies{route="${shop}"} 1`,
    `certificate_missing{host="${shop}"} 0`,
    `certificate_expiring{host="${shop}"} 1`,
    expect.stringMatching(/^certificate_expiry_timestamp_seconds\S+ \d{10}\b/),
  ]);
  metrics.scheduler.leads(false);
  expect(await lines()).toBeNull();
});
