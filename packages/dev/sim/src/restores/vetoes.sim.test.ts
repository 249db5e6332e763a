import { destroyUnits } from '@muster/control/units/destroy-units';
import { RestoredCluster } from './restored-cluster.ts';
import type { Backup } from './restored-cluster.ts';

jest.setTimeout(60_000);

const name = 'a.service';
const text = (fleet = 'MachineID=m2', service = ''): string =>
  `[Service]\nExecStart=/bin/app\n${service}\n[X-Fleet]\n${fleet}\n`;

let cluster: RestoredCluster;
beforeEach(async () => {
  cluster = new RestoredCluster(2);
  await cluster.start();
});
afterEach(() => cluster.stop());

describe.each(['stop', 'unload', 'destroy'])('%s during the hold', (verb) => {
  async function request(): Promise<unknown> {
    const { units } = cluster.machine(1).registry;
    const stored = (await units.units([name])).get(name);
    if (verb === 'destroy' || !stored) return destroyUnits(units, [name], { by: 'test' });
    const { hash, restarts, origin, modRevision } = stored.unit;
    const desiredState = verb === 'stop' ? 'loaded' : 'inactive';
    const set = { hash, file: stored.file ?? '', restarts: restarts + 1, origin };
    return units.write([{ name, expect: modRevision, set: { ...set, desiredState } }]);
  }

  /** Returns the preview after the request, and the jobs that follow `accept`. */
  async function veto(backup: Backup): Promise<string[][]> {
    await cluster.clock.advance(12_000);
    await cluster.restore(backup);
    const jobs = cluster.watchJobs();
    await cluster.bringBack();
    await request();
    await cluster.clock.advance(5_000);
    const preview = await cluster.preview();
    expect(jobs()).toEqual([]);
    await cluster.accept();
    const { releases } = await cluster.snapshot();
    expect([await cluster.kept(), await cluster.where(name), releases.size]).toEqual([[], [], 0]);
    return [preview.sort(), [...new Set(jobs())].sort()];
  }
  const stopped = [[`${name} m2 stops`], [`stop ${name} m2`]];

  test.each([
    ['a sticky unit', text('MachineID=m2\nSticky=yes')],
    ['a migration', text('MachineID=m2\nOnce=yes', 'Type=oneshot')],
  ])('keeps %s that only the backup has from starting', async (_, file) => {
    const backups: Backup[] = [];
    cluster.onCommit = () => void backups.push(cluster.store.backup());
    await cluster.write(name, file);
    cluster.onCommit = () => undefined;
    await cluster.destroy(name);
    const isAssigned = ({ keys }: Backup): boolean =>
      keys.some(
        ({ key, value }) =>
          key.endsWith(`/m2/${name}`) && /"holder"/.test(value) && !/"run":null/.test(value),
      );
    const backup = backups.find(isAssigned);
    if (backup === undefined) throw new Error('the unit was never assigned');
    const [preview, jobs] = await veto(backup);
    expect([preview, jobs?.filter((job) => !job.startsWith('stop'))]).toEqual([[], []]);
  });

  test('ends a unit that runs as the backup has it', async () => {
    await cluster.write(name, text());
    expect(await veto(cluster.store.backup())).toEqual(stopped);
  });

  test('ends a unit whose agent is slow to report', async () => {
    await cluster.write(name, text());
    // oxlint-disable-next-line jest/no-restricted-jest-methods -- this test needs another result of one method
    jest.spyOn(cluster.machine(2).systemd, 'fenced').mockImplementation(async () => {
      await cluster.clock.sleep(1_000, new AbortController().signal);
      return new Map();
    });
    expect(await veto(cluster.store.backup())).toEqual(stopped);
    jest.restoreAllMocks();
    await cluster.clock.advance(2_000);
  });

  test('ends a loaded unit that systemd has started', async () => {
    await cluster.write(name, text(), 'loaded');
    await cluster.machine(2).systemd.startByHost(name);
    expect(await veto(cluster.store.backup())).toEqual(stopped);
  });

  test.each(['m1', 'm2'])('ends a kept unit that the backup has on %s', async (machine) => {
    await cluster.write(name, text(`MachineID=${machine}`, 'Nice=1'));
    const backup = cluster.store.backup();
    await cluster.write(name, text());
    expect(await veto(backup)).toEqual(stopped);
  });

  test('stops no unit that follows it with MachineOf=', async () => {
    await cluster.write(name, text());
    await cluster.write('b.service', text(`MachineOf=${name}`));
    expect(await veto(cluster.store.backup())).toEqual(stopped);
  });
});
