import type { Random } from '../random.ts';
import type { Revert } from '../scene.ts';
import type { BundleChecker } from './checker.ts';
import { offlineMs } from './disk.ts';
import type { Disk } from './disk.ts';
import { allBundles, shown, bundlesOf, unitNames } from './releases.ts';
import type { FilesScene } from './scene.ts';

/** The faults of the scenario `files`, with the relative frequency of each. */
export const bundleFaults = {
  'destroyed machine': 2,
  'emptied store': 3,
  'emptied stores of all keepers': 1,
  'full disk': 3,
  rot: 3,
  'silent holder': 2,
  'lying holder': 3,
  'busy holder': 1,
  'slow holder': 2,
  'stray process': 2,
  'unit stopped by hand': 2,
  crash: 3,
  'power cut': 2,
  'cut from etcd': 2,
  'lossy network': 2,
  'crash of the leader': 2,
  'outage of etcd': 1,
  'boot without etcd': 2,
} as const;

export type BundleFault = keyof typeof bundleFaults;

const noise = { loseRequest: 0.05, loseAnswer: 0.1, sendTwice: 0.1, delayMs: 200 };
const watchNoise = { repeatEvent: 0.05, breakWatch: 0.05, loseEvent: 0 };
const manners = {
  'silent holder': 'silent',
  'busy holder': 'busy',
  'slow holder': 'slow',
  'lying holder': 'lying',
} as const;
const nothing: Revert = () => undefined;
/** A boot without etcd has started its units by then. */
export const offlineStartMs = offlineMs + 2_500;

/** Makes faults happen. */
export class BundleFaults {
  /** These machines stay off for the rest of the run. */
  readonly destroyed = new Set<Disk>();
  readonly #scene: FilesScene;
  readonly #checker: BundleChecker;
  #outages = 0;

  constructor(scene: FilesScene, checker: BundleChecker) {
    this.#scene = scene;
    this.#checker = checker;
  }

  inject(kind: BundleFault, disk: Disk, random: Random): Revert {
    const { network, records, disks, say, count } = this.#scene;
    const { id, machine, store } = disk;
    say('fault', `${kind}: ${id}`);
    count(`fault ${kind}`);
    switch (kind) {
      case 'destroyed machine':
        if (this.destroyed.size === 0) this.destroy(disk);
        return nothing;
      case 'emptied store':
        this.#wipe(disk);
        return nothing;
      case 'emptied stores of all keepers':
        for (const each of disks) if (records.bundleReplicas.includes(each.id)) this.#wipe(each);
        return nothing;
      case 'full disk':
        store.capacity = 0;
        store.capacity = random.pick([-50, 0, 150]) - store.roomBytes();
        return () => (store.capacity = Infinity);
      case 'rot': {
        const own = allBundles.filter(({ digest }) => store.has(digest));
        if (own.length > 0) store.rot(random.pick(own).digest);
        return nothing;
      }
      case 'silent holder':
      case 'busy holder':
      case 'slow holder':
      case 'lying holder':
        disk.manner = manners[kind];
        if (kind === 'lying holder') this.#claim(disk, true);
        return () => {
          disk.manner = 'honest';
          if (kind === 'lying holder') this.#claim(disk, false);
        };
      case 'stray process':
        for (const digest of disk.mounted()) disk.strays.add(digest);
        return () => disk.strays.clear();
      case 'unit stopped by hand':
        for (const unit of unitNames) {
          if (machine.systemd.peek(unit)?.activeState === 'active')
            machine.systemd.stopByHost(unit);
        }
        return nothing;
      case 'crash':
        machine.process?.killAtCall(random.below(30), random.pick(['before', 'after'] as const));
        return () => machine.start();
      case 'power cut':
        this.#powerOff(disk);
        return () => this.powerOn(disk);
      case 'cut from etcd':
        network.cut(id, ['to-store', 'from-store']);
        return () => network.mend(id);
      case 'lossy network':
        network.disturb(id, { ...noise, ...watchNoise });
        return () => network.disturb(id, null);
      case 'crash of the leader': {
        const leader = disks.find((each) => each.id === records.fields('leader').machine);
        leader?.machine.process?.kill();
        return () => leader?.machine.start();
      }
      case 'outage of etcd':
        return this.#outage(random);
      case 'boot without etcd': {
        const end = this.#outage(random);
        this.#bootOffline(disk);
        return end;
      }
    }
  }

  destroy(disk: Disk): void {
    this.destroyed.add(disk);
    this.#powerOff(disk);
    this.#wipe(disk);
  }

  powerOn(disk: Disk): void {
    if (!this.destroyed.has(disk)) disk.machine.powerOn();
  }

  #powerOff(disk: Disk): void {
    disk.strays.clear();
    disk.machine.powerOff();
  }

  #wipe(disk: Disk): void {
    disk.store.wipe();
    this.#checker.wiped(disk);
  }

  /**
   * A worker says that it has the bundles that it lacks. Any other machine may become a replica,
   * and is trusted.
   */
  #claim({ id, store: own }: Disk, isOn: boolean): void {
    const { servers, store } = this.#scene;
    if (servers === null || servers.includes(id)) return;
    const keys = allBundles.flatMap(({ digest }) =>
      own.has(digest) ? [] : `/muster/copy/${id}/${digest}`,
    );
    const success = keys.map((key) =>
      isOn
        ? ({ type: 'put', key, value: '{}', lease: null } as const)
        : ({ type: 'delete', key } as const),
    );
    void store.connect(id).txn({ success });
  }

  #outage(random: Random): Revert {
    const { network, store } = this.#scene;
    this.#outages += 1;
    // When etcd has a quorum again, it gives every lease its full time.
    if (random.chance(0.5)) store.renewAll();
    network.outage(random.pick(['refused', 'silent'] as const));
    return () => {
      this.#outages -= 1;
      if (this.#outages === 0) network.outage(null);
    };
  }

  /** Reboots a machine, and checks T7 for it if nothing else happens to it. */
  #bootOffline(disk: Disk): void {
    const { clock, network, report } = this.#scene;
    const { id, machine, store } = disk;
    this.#powerOff(disk);
    this.powerOn(disk);
    const { process } = machine;
    const before = store.list();
    const check = async (): Promise<void> => {
      const [had, has] = [await before, await store.list()];
      if (process === null || process !== machine.process || !network.isStoreDown) return;
      for (const { unit, hash, role, desiredState } of disk.cached?.assignments ?? []) {
        const bundles = bundlesOf(disk.cached?.files.get(hash) ?? '');
        if (role !== 'holder' || desiredState !== 'launched' || disk.running(unit) !== null)
          continue;
        if (!bundles.every((each) => had.includes(each) && has.includes(each))) continue;
        report(
          'T7',
          [id],
          `${id} has ${bundles.map(shown).join(' and ')}, but has not started ${unit} without etcd`,
        );
      }
    };
    clock.after(offlineStartMs, () => void check());
  }
}
