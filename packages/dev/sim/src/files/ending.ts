import type { Digest } from '@muster/core/model/bundle';
import type { Invariant } from '../checks/invariants.ts';
import { isGlobal } from './checker.ts';
import type { Disk } from './disk.ts';
import { allBundles, shown, bundlesOf } from './releases.ts';
import type { FilesScene } from './scene.ts';

/** Something that is not yet as it has to be in the end. */
export interface Lack {
  readonly invariant: Invariant;
  readonly about: readonly string[];
  readonly seen: string;
}

/** Says whether a cluster without faults has come to the state that T2, T6 and T7 demand. */
export class Ending {
  readonly #scene: FilesScene;
  /** The machines that were not destroyed. */
  readonly #disks: readonly Disk[];

  constructor(scene: FilesScene, disks: readonly Disk[]) {
    this.#scene = scene;
    this.#disks = disks;
  }

  /** Whether some machine has the bundle without any rot. */
  survives(digest: Digest): boolean {
    return this.#disks.some(({ store }) => store.isWhole(digest));
  }

  /** @param mayBeLost - units whose files have no copy left need not run */
  units(mayBeLost: boolean): Lack | null {
    const { records } = this.#scene;
    const isExcused = (text: string): boolean =>
      mayBeLost && !bundlesOf(text).every((digest) => this.survives(digest));
    for (const disk of this.#disks) {
      for (const { unit, text, isToRun } of records.orders(disk.id)) {
        const isRight = bundlesOf(disk.running(unit) ?? '').join() === bundlesOf(text).join();
        if (!isToRun || isRight || isExcused(text)) continue;
        const seen = `${disk.id} does not run ${unit} with ${bundlesOf(text).map(shown).join(' and ')}`;
        return { invariant: 'T7', about: [disk.id, unit], seen };
      }
    }
    for (const unit of records.names('unit').filter((each) => records.isLaunched(each))) {
      const holders = this.#disks.filter(({ id }) => records.order(id, unit).isToRun);
      if (holders.length >= (isGlobal(records.textAt(`unit/${unit}`)) ? this.#disks.length : 1))
        continue;
      return { invariant: 'T7', about: [unit], seen: `${unit} is on ${holders.length} machines` };
    }
    return null;
  }

  /**
   * Whether every unit runs with the text that was requested last. A rollout stops if a machine is
   * destroyed during its turn, and then the units only have to run.
   */
  rollout(): Lack | null {
    const { records } = this.#scene;
    const failures = records
      .names('change')
      .flatMap((name) => records.fields(`change/${name}`).failures ?? []);
    if (failures.some(({ machine }) => !this.#disks.some(({ id }) => id === machine)))
      return this.units(false);
    for (const { id } of this.#disks) {
      for (const { unit, text, isToRun } of records.orders(id)) {
        if (isToRun && text === records.textAt(`unit/${unit}`)) continue;
        return { invariant: 'T7', about: [unit], seen: `${id} still has another ${unit}` };
      }
    }
    return this.units(false);
  }

  copies(): Lack | null {
    const { records, servers } = this.#scene;
    const bundleReplicas = this.#disks.filter(({ id }) => records.bundleReplicas.includes(id));
    const able = this.#disks.filter(({ id }) => servers?.includes(id) ?? true);
    if (
      bundleReplicas.length !== Math.min(3, able.length) ||
      bundleReplicas.length !== records.bundleReplicas.length
    ) {
      const seen = `the keepers are ${records.bundleReplicas.join(' ')}`;
      return { invariant: 'T6', about: ['keep'], seen };
    }
    for (const digest of records.names('tree').filter((each) => this.survives(each))) {
      const lacking = bundleReplicas.find(
        ({ id, store }) => !store.isWhole(digest) || !records.has(`copy/${id}/${digest}`),
      );
      if (lacking === undefined) continue;
      const seen = `the keeper ${lacking.id} lacks ${shown(digest)}, of which a copy has survived`;
      return { invariant: 'T6', about: [lacking.id, shown(digest)], seen };
    }
    return null;
  }

  garbage(): Lack | null {
    const { records } = this.#scene;
    const named = records.namedBundles();
    const hasUsers = records.names('unit').length + records.names('project').length > 0;
    const left = (digest: Digest, where: string): Lack => {
      return { invariant: 'T2', about: [shown(digest)], seen: `${shown(digest)} is left ${where}` };
    };
    for (const { digest } of allBundles) {
      const isNamed = hasUsers && named.has(digest);
      if (!isNamed && records.has(`tree/${digest}`)) return left(digest, 'in etcd');
      for (const { id, store } of this.#disks) {
        const isUsed = records.orders(id).some(({ text }) => bundlesOf(text).includes(digest));
        if (isUsed || (isNamed && records.bundleReplicas.includes(id))) continue;
        if (store.has(digest) || records.has(`copy/${id}/${digest}`))
          return left(digest, `on ${id}`);
      }
    }
    return null;
  }
}
