import { buildHostNameTable } from '@muster/core/names/name-table';
import type { MemoryMachine } from '@muster/sim/in-memory/cluster';
import { ProjectCluster } from './project-cluster.ts';
import type { Units } from './project-cluster.ts';

jest.setTimeout(240_000);

const checked = 'Check=/up\nCheckStartSec=5s\nMinReadySec=1s';

function web(count: number, service: string, fleet: string): Units {
  const file = `[Service]\n${service}\nRestart=always\n[X-Fleet]\nPorts=800%i\n${fleet}\n`;
  return [
    { name: 'web@.service', file, desiredState: 'inactive', isCounted: true },
    ...Array.from({ length: count }, (_, i) => {
      return { name: `web@${i + 1}.service`, desiredState: 'launched' as const };
    }),
  ];
}

const program = (name: string, health = 'after-3'): string =>
  `ExecStart=/bin/${name}\nEnvironment=HEALTH=${health}`;

async function withCluster<T>(act: (cluster: ProjectCluster) => Promise<T>): Promise<T> {
  const cluster = new ProjectCluster(3, { leasesExpire: true });
  // The last machine leads, so that the first instance runs on another one.
  cluster.machine(3).start();
  await cluster.clock.advance(1_000);
  for (const number of [1, 2]) cluster.machine(number).start();
  await cluster.clock.advance(2_000);
  try {
    return await act(cluster);
  } finally {
    await cluster.stop();
  }
}

/** Returns `unit machine` for the copies to which the name `web` sends clients. */
async function listed(cluster: ProjectCluster): Promise<string[]> {
  const { addresses } = await cluster.snapshot();
  return buildHostNameTable([...addresses.values()].flatMap((copies) => [...copies.values()]))
    .filter(({ isGroup }) => isGroup)
    .map(({ address }) => `${address.unit} ${address.machine}`)
    .sort();
}

test('a rollout says why a copy has not passed its check, long before it gives up', () =>
  withCluster(async (cluster) => {
    await cluster.begin({ units: web(1, program('bad', 'never'), 'Check=/up') });
    await cluster.clock.advance(2_000);
    expect(await cluster.progress()).toMatchObject({
      state: 'rolling',
      why: expect.stringMatching(/has not passed its check yet \(.*\/up.*: 500\)/),
    });
  }));

test('behind a route, a good copy waits for the clients of its name, and a bad one does not', () =>
  withCluster(async (cluster) => {
    const units = (service: string): Units =>
      web(3, service, `${checked}\nRoute=shop.test`).map((unit) =>
        unit.file === undefined ? unit : { ...unit, file: unit.file.replace('800%i', 'auto') },
      );
    await cluster.apply({ units: units(program('old', 'after-0')) });
    await cluster.begin({ units: units(program('bad', 'never')) });
    const jobsBefore = cluster.jobs;
    const waitedMs = { old: 0, bad: 0 };
    for (let ms = 0; ms < 25_000; ms += 100) {
      await cluster.clock.advance(100);
      const [state] = await cluster.states('web@1.service');
      if (state?.subState === 'draining')
        waitedMs[cluster.jobs === jobsBefore ? 'old' : 'bad'] += 100;
    }
    expect([cluster.jobs - jobsBefore, (await cluster.programs())['web@1']]).toEqual([2, 'old']);
    expect([waitedMs.old, waitedMs.bad].map((ms) => Math.round(ms / 1000))).toEqual([6, 0]);
  }));

test.each([
  ['with a check', 'Check=/up'],
  ['without a check', ''],
])('a version that crashes after 10 s never reaches the last of five instances: %s', (_, fleet) =>
  withCluster(async (cluster) => {
    await cluster.apply({ units: web(5, 'ExecStart=/bin/good', fleet) });
    const askedForLast = (): number =>
      cluster.machines
        .flatMap(({ systemd }) => systemd.asked)
        .filter(({ unit }) => unit === 'web@5.service').length;
    const crashing = 'ExecStart=/bin/sh -c "sleep 10; exit 1"\nStartLimitIntervalSec=0';
    expect((await cluster.apply({ units: web(5, crashing, fleet) })).state).toBe('stuck');
    await cluster.clock.advance(15 * 60_000);
    expect((await cluster.rollout()).state).toBe('stuck');
    expect(askedForLast()).toBe(1);
    expect((await cluster.programs())['web@5']).toBe('good');
  }),
);

describe.each([
  { what: 'a good deploy', health: 'after-3', state: 'done', running: 'new' },
  { what: 'a version that answers 500', health: 'never', state: 'stuck', running: 'old' },
])('$what', ({ health, state, running }) => {
  /** @returns the kind of key after whose write a musterd was killed; null: there were fewer writes */
  async function killAfterWrite(cluster: ProjectCluster, number: number, who: string) {
    await cluster.apply({ units: web(3, program('old'), checked) });
    const leader = (await cluster.snapshot()).leader?.machine;
    const writes: { kind: string; victim: MemoryMachine | undefined }[] = [];
    cluster.onCommit = ([key = ''], by) => {
      const [, kind] =
        /^\/muster\/(project|unit|change|assignment|state|address)\//.exec(key) ?? [];
      // For its own writes, the leader is killed as their writer.
      if (kind === undefined || (who === 'leader' && by === leader)) return;
      const victim = cluster.machines.find(({ id }) => id === (who === 'leader' ? leader : by));
      if (writes.push({ kind, victim }) === number) cluster.store.outage(true, victim?.id);
    };
    const applying = cluster
      .begin({ units: web(3, program('new', health), checked) })
      .catch(() => null);
    for (let i = 0; i < 240 && writes.length < number; i += 1) await cluster.clock.advance(250);
    const write = writes[number - 1];
    await write?.victim?.kill(1_000);
    write?.victim?.start();
    await cluster.clock.advance(50_000);
    await applying;
    return write?.kind ?? null;
  }

  test.each([
    { who: 'writer', kinds: ['address', 'assignment', 'change', 'state', 'unit'] },
    { who: 'leader', kinds: ['state'] },
  ])('has the same end if the $who is killed after any write [nightly]', async ({ who, kinds }) => {
    const seen = new Set<string | null>();
    for (let number = 1; !seen.has(null); number += 1) {
      await withCluster(async (cluster) => {
        const kind = await killAfterWrite(cluster, number, who);
        seen.add(kind);
        const jobs = cluster.jobs;
        expect({
          number,
          kind,
          state: (await cluster.rollout()).state,
          programs: await cluster.programs(),
          listed: (await listed(cluster)).length,
          // Three starts, and a restart of each instance, or two of the first one.
          jobs,
        }).toEqual({
          number,
          kind,
          state,
          programs: { 'web@1': running, 'web@2': running, 'web@3': running },
          listed: 3,
          jobs: state === 'done' ? 6 : 5,
        });
      });
    }
    expect([...seen]).toEqual(expect.arrayContaining(kinds));
  });
});

test.each([
  ['a good deploy', 'after-3'],
  ['a failed one', 'never'],
])('after %s, 10 minutes without musterd and etcd change no unit or name', (_, health) =>
  withCluster(async (cluster) => {
    const fleet = `${checked}\nCheckRestartSec=5s`;
    await cluster.apply({ units: web(3, program('old'), fleet) });
    await cluster.apply({ units: web(3, program('new', health), fleet) });
    await cluster.clock.advance(30_000);
    const look = async () => ({
      jobs: cluster.jobs,
      programs: await cluster.programs(),
      listed: await listed(cluster),
      state: (await cluster.rollout()).state,
    });
    const before = await look();
    expect(before.listed).toHaveLength(3);
    const written: string[] = [];
    cluster.onCommit = (keys) =>
      written.push(...keys.filter((key) => /^\/muster\/(address|assignment|change)\//.test(key)));
    cluster.takeStoreAway(true);
    await cluster.stop();
    await cluster.clock.advance(10 * 60_000);
    cluster.takeStoreAway(false);
    await cluster.start();
    await cluster.clock.advance(60_000);
    expect({ ...(await look()), written }).toEqual({ ...before, written: [] });
  }),
);
