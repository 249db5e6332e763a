import { bumpRestartCounter } from '@muster/core/model/restart-counters';
import { MemoryCluster } from '@muster/sim/in-memory/cluster';

const plain = '[Service]\nExecStart=/bin/sleep infinity\n';
const named = `${plain}[X-Fleet]\nPorts=80\n`;

let cluster: MemoryCluster;
beforeEach(() => {
  cluster = new MemoryCluster(1);
  return cluster.start();
});
afterEach(() => cluster.stop());

const sleep = (ms: number): Promise<void> => cluster.clock.sleep(ms, new AbortController().signal);

/**
 * Restarts a unit.
 * @returns each state that was written, with the latest job that systemd had been asked for by then
 */
async function restart(
  text: string,
  firstAnswer = async (): Promise<void> => undefined,
): Promise<string[]> {
  await cluster.write('web.service', text);
  const { registry, systemd } = cluster.machine(1);
  const publish = registry.agent.publishStates.bind(registry.agent);
  const written: string[] = [];
  let calls = 0;
  registry.agent.publishStates = async (reports) => {
    calls += 1;
    if (calls === 1) await firstAnswer();
    await publish(reports);
    written.push(`${reports.get('web.service')?.activeState} after ${systemd.asked.at(-1)?.type}`);
  };
  await cluster.changeCounters('web.service', bumpRestartCounter);
  return written;
}

test('etcd knows that a unit with a name stops before systemd does', async () => {
  expect(await restart(named, () => sleep(200))).toEqual([
    'deactivating after start',
    'active after restart',
  ]);
});

test('a unit without a name costs no further write', async () => {
  expect(await restart(plain)).toEqual(['active after restart']);
});

test.each([
  ['takes long', () => sleep(5_000)],
  ['fails', () => Promise.reject(new Error('etcd is away'))],
])('the unit is restarted if the announcement %s', async (_, answer) => {
  expect(await restart(named, answer)).toEqual(['active after restart']);
});
