// suite: nightly
import { programIn, ProjectCluster, service } from './project-cluster.ts';
import type { Units } from './project-cluster.ts';

const directory = (first: number, version: string): Units =>
  Array.from({ length: 300 }, (_, i) => service(`u${first + i}`, `${version}-${first + i}`));

/** The new directory changes 250 units, adds 50 and prunes 50. */
const [before, after] = [directory(0, 'old'), directory(50, 'new')];

function programsOf(units: Units): Record<string, string> {
  return Object.fromEntries(
    units.map(({ name, file }) => [name.replace('.service', ''), programIn(file)]),
  );
}

/** @returns the kind of key after whose write the musterd was killed; null: there were fewer writes */
async function killAfterWrite(cluster: ProjectCluster, number: number): Promise<string | null> {
  const leader = (await cluster.snapshot()).leader?.machine;
  cluster.via = leader === 'm1' ? 2 : 1;
  await cluster.apply({ units: before });
  const writes: { kind: string; by: string }[] = [];
  cluster.onCommit = ([key = ''], by) => {
    const [, kind] = /^\/muster\/(file|revision|project|unit|assignment)\//.exec(key) ?? [];
    if (kind !== undefined && by !== null && writes.push({ kind, by }) === number)
      cluster.store.outage(true, by);
  };
  const applying = cluster.begin({ units: after, prune: true }).catch(() => null);
  for (let i = 0; i < 60 && writes.length < number; i += 1) await cluster.clock.advance(250);
  const write = writes[number - 1];
  const victim = cluster.machines.find(({ id }) => id === write?.by);
  if (write === undefined || victim === undefined) return null;
  await victim.kill(4_000);
  await applying;
  cluster.store.expireLease(victim.id);
  victim.start();
  await cluster.clock.advance(20_000);
  return write.kind;
}

test('whoever is killed after any write, the cluster ends wholly old or wholly new', async () => {
  const kinds = new Set<string | null>();
  for (let number = 1; !kinds.has(null); number += 1) {
    const cluster = new ProjectCluster(2);
    await cluster.start();
    try {
      const kind = await killAfterWrite(cluster, number);
      kinds.add(kind);
      const { state } = await cluster.rollout();
      expect({ number, kind, state, programs: await cluster.programs() }).toEqual({
        number,
        kind,
        state: 'done',
        programs: programsOf(kind === 'file' ? before : after),
      });
    } finally {
      await cluster.stop();
    }
  }
  expect([...kinds]).toEqual(['file', 'revision', 'unit', 'project', 'assignment', null]);
}, 240_000);
