import { hashUnitFile, parseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { MemoryCluster } from '@muster/sim/in-memory/cluster';

const sleeper = '[Service]\nExecStart=/bin/sleep infinity\n';
const described = (text: string): string => `[Unit]\nDescription=new\n${text}`;
const hashOf = (text: string): string => hashUnitFile(parseUnitFile(text));

let cluster: MemoryCluster;
async function begin(machines: number): Promise<void> {
  cluster = new MemoryCluster(machines);
  await cluster.start();
}
afterEach(() => cluster.stop());

const jobsOf = (unit: string): string[] =>
  cluster.machines.flatMap(({ systemd }) =>
    systemd.asked.filter((job) => job.unit === unit).map((job) => job.type),
  );

describe('a change that needs no restart', () => {
  beforeEach(() => begin(1));

  test.each([
    ['service', sleeper],
    ['finished oneshot', '[Service]\nType=oneshot\nExecStart=/bin/true\n'],
    ['service with OnPartition=stop', `${sleeper}[X-Fleet]\nOnPartition=stop\n`],
  ])('is written and reported without a job: %s', async (_, text) => {
    await cluster.write('a.service', text);
    const [before] = await cluster.states('a.service');
    await cluster.write('a.service', described(text));
    const hash = hashOf(described(text));
    expect(await cluster.states('a.service')).toMatchObject([
      { hash, invocationId: before?.invocationId, result: 'success' },
    ]);
    expect((await cluster.machine(1).systemd.files()).get('a.service')).toBe(hash);
    expect(jobsOf('a.service')).toEqual(['start']);
  });

  test.each([
    [described(sleeper), ['start']],
    [`${sleeper}Nice=1\n`, ['start', 'restart']],
  ])('is told from one that does after musterd has died half-way: %j', async (text, jobs) => {
    const machine = cluster.machine(1);
    await cluster.write('a.service', sleeper);
    machine.systemd.failReloads(100);
    await cluster.write('a.service', text);
    expect((await machine.systemd.files()).get('a.service')).toBe(hashOf(text));
    await machine.kill();
    machine.systemd.failReloads(0);
    const { reloads } = machine.systemd;
    machine.start();
    await cluster.clock.advance(20_000);
    expect(await cluster.states('a.service')).toMatchObject([{ hash: hashOf(text) }]);
    expect([jobsOf('a.service'), machine.systemd.reloads]).toEqual([jobs, reloads + 1]);
  });
});

describe('a rolling update to a program that is missing', () => {
  const web = [1, 2, 3, 4, 5, 6].map((i) => `web@${i}.service`);

  async function roll(text: string, id: string): Promise<void> {
    const { units } = cluster.machine(1).registry;
    const stored = await units.units(web);
    const content = { hash: hashOf(text), file: serializeUnitFile(parseUnitFile(text)) };
    const set = {
      ...content,
      desiredState: 'launched' as const,
      restarts: 0,
      origin: { by: 'test' },
      rolling: { id },
    };
    await units.write(
      web.map((name) => ({ name, expect: stored.get(name)?.unit.modRevision ?? 0, set })),
    );
    await cluster.clock.advance(30_000);
  }

  test.each([
    '',
    'Restart=always',
    'Restart=always\nRestartSec=1\nStartLimitIntervalSec=0',
    'Restart=always\nRestartSec=600',
  ])('takes down one of six, and the correction goes ahead at once: %j', async (more) => {
    await begin(2);
    await roll(sleeper, 'a');
    await roll(`[Service]\nExecStart=/nonexistent\n${more}\n`, 'b');
    expect(web.filter((name) => jobsOf(name).length > 1)).toEqual(['web@1.service']);
    const view = await cluster.machine(1).registry.units.cluster();
    expect([...createExplainer().waiting(view.snapshot(), web)]).toEqual(
      web.slice(1).map((name) => [name, { reason: 'web@1.service has failed', isStuck: true }]),
    );
    const corrected = `${sleeper}Nice=1\n`;
    await roll(corrected, 'c');
    const states = await Promise.all(web.map((name) => cluster.states(name)));
    expect(states.flat()).toMatchObject(
      web.map(() => ({ hash: hashOf(corrected), activeState: 'active' })),
    );
  });
});
