import type { FileSelection } from '@muster/core/files/selection';
import type { ServedBundles } from '@muster/core/interfaces/bundle-store';
import type { Digest } from '@muster/core/model/bundle';
import type { Clock } from '@muster/core/runtime/clock';
import { NotFoundError } from '@muster/core/runtime/errors';
import type { MachineBundlesOptions } from '@muster/provision/files/bundle-parts';
import type { SimProcess } from '../cluster/process.ts';
import type { Random } from '../random.ts';
import type { Disk } from './disk.ts';

interface Wire {
  readonly clock: Clock;
  readonly random: Random;
  readonly disks: readonly Disk[];
  readonly count: (what: string) => void;
}

/** Longer than any caller waits. */
const silenceMs = 600_000;

/** Lets a musterd ask the others for bundles, as their APIs would answer. */
export function peersOf(wire: Wire, process: SimProcess): MachineBundlesOptions['peers'] {
  const { clock, random, disks, count } = wire;
  /** Takes the time of one message. It does not end while the holder cannot answer. */
  const travel = async (disk: Disk, holder: SimProcess | null, signal: AbortSignal) => {
    const isSilent = disk.manner === 'silent' || !disk.machine.isPowered || holder?.isStopped;
    const ms = disk.manner === 'slow' ? random.between(200, 1_500) : random.spread(1, 40);
    await process.call(() => clock.sleep(isSilent === true ? silenceMs : ms, signal));
    signal.throwIfAborted();
    if (holder === null || holder.isDead) throw new Error(`${disk.id} has closed the connection`);
  };
  const reach = async (disk: Disk, digest: Digest, signal: AbortSignal): Promise<ServedBundles> => {
    const { served, machine } = disk;
    await travel(disk, machine.process, signal);
    const hasIt = (await disk.store.list()).includes(digest);
    if (served === null || !hasIt) throw new NotFoundError(`${disk.id} does not have the tree`);
    return served;
  };
  return async (id) => {
    const disk = disks.find((each) => each.id === id);
    if (disk === undefined) throw new Error(`there is no machine ${id}`);
    return {
      async bundleManifest(digest, signal) {
        await reach(disk, digest, signal);
        const manifest = await disk.store.manifest(digest);
        if (manifest === null) throw new NotFoundError(`${id} does not have the tree`);
        return manifest;
      },
      async *readBundle(digest: Digest, selection: FileSelection, signal: AbortSignal) {
        const holder = disk.machine.process;
        const store = await reach(disk, digest, signal);
        if (disk.manner === 'busy') throw Object.assign(new Error('it is busy'), { code: 'busy' });
        count(disk.manner === 'lying' ? 'streams with wrong bytes' : 'streams between machines');
        for await (const chunk of store.send(digest, selection)) {
          yield disk.manner === 'lying' ? chunk.map((byte) => byte ^ 1) : chunk;
          if (random.chance(0.3)) await travel(disk, holder, signal);
        }
      },
    };
  };
}
