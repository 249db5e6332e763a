import type { LoadedUnit } from '@muster/core/interfaces/systemd';
import { MemoryCluster } from '@muster/sim/in-memory/cluster';
import { FakeSystemd } from '@muster/systemd/fake/fake';

const listMs = 1500;
const always = '[Service]\nExecStart=/bin/sleep infinity\nRestart=always\n';
let cluster: MemoryCluster;
let systemd: SlowSystemd;

/** While it has jobs, a list takes long. */
class SlowSystemd extends FakeSystemd {
  /** Whether the list shows the units as they were at the request, or as they are at the answer. */
  listsAt: 'request' | 'answer' = 'answer';

  override async listUnits(): Promise<readonly LoadedUnit[]> {
    const atRequest = await super.listUnits();
    if (atRequest.every(({ job }) => job === null)) return atRequest;
    await cluster.clock.sleep(listMs, new AbortController().signal);
    if (this.listsAt === 'answer') return super.listUnits();
    // The job was still queued then.
    return atRequest.map((unit) => ({ ...unit, activeState: 'inactive', subState: 'dead' }));
  }
}

beforeEach(async () => {
  cluster = new MemoryCluster(1);
  systemd = new SlowSystemd(cluster.clock);
  // The agent polls after a second, so this job ends while the agent waits for the list.
  systemd.script('a.service', { startMs: 1400 });
  cluster.machine(1).systemd = systemd;
  await cluster.start();
});
afterEach(() => cluster.stop());

test('a unit whose start ends before the list is made is reported once', async () => {
  let stateWrites = 0;
  cluster.onCommit = (keys) => {
    if (keys.some((key) => key.endsWith('/state/m1/a.service'))) stateWrites += 1;
  };
  await cluster.write('a.service', always);
  await cluster.clock.advance(10_000);
  expect(await cluster.states('a.service')).toMatchObject([
    { activeState: 'active', result: 'success' },
  ]);
  expect(stateWrites).toBe(1);
});

test('a unit whose start ends after the list is made is not reported as finished', async () => {
  systemd.listsAt = 'request';
  const view = await cluster.machine(1).registry.units.cluster();
  const seen = new Set<string>();
  view.onChange(() => {
    const state = view.snapshot().states.get('a.service')?.get('m1');
    if (state !== undefined) seen.add(`${state.activeState} ${state.result}`);
  });
  await cluster.write('a.service', always);
  await cluster.clock.advance(10_000);
  expect([...seen]).toEqual(['inactive null', 'active success']);
  expect(systemd.asked.map(({ type }) => type)).toEqual(['start']);
});
