import { previewRestoreAcceptance } from '@muster/core/acceptance/preview';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { RestoreHoldState, Restore } from '@muster/core/recovery/restore';
import { keptCopies } from '@muster/core/status/kept-copies';
import type { MemoryStore } from '@muster/registry/memory/memory-store';
import { MemoryCluster } from '../in-memory/cluster.ts';
import type { MemoryMachine } from '../in-memory/cluster.ts';

export type Backup = ReturnType<MemoryStore['backup']>;

/** Each restore raises the revision by as much as `musterctl restore` does in a day. */
const dayInMicroseconds = 86_400_000_000;

/** A cluster in memory whose etcd is restored as `musterctl restore` does it. `m1` always comes back. */
export class RestoredCluster extends MemoryCluster {
  /** The revision at which the last restored store begins. */
  firstRevision = 1_800_000_000_000_000;
  #record: Omit<Restore, 'modRevision' | 'hold'> | null = null;

  constructor(count: number) {
    super(count, { leasesExpire: true });
  }

  /**
   * Replaces etcd by the backup. Every musterd has ended afterwards, and all units run on.
   * @param isByMuster - false: an operator has restored it, without a hold or a higher revision
   */
  async restore(backup: Backup, isByMuster = true): Promise<void> {
    this.takeStoreAway(true);
    for (const machine of this.machines) await machine.kill(4_000);
    const keys = backup.keys.filter(({ lease }) => lease === null);
    this.firstRevision = isByMuster ? this.firstRevision + dayInMicroseconds : backup.revision;
    this.store.restore({ ...backup, keys }, this.firstRevision - backup.revision);
    this.takeStoreAway(false);
    if (!isByMuster) return;
    const { firstRevision } = this;
    const machines = this.machines
      .slice(1)
      .map(({ id, address }) => ({ id, hostname: id, role: 'worker' as const, address }));
    const times = { savedAt: 0, at: this.clock.now() };
    const id = String(firstRevision);
    const server = 'm1';
    this.#record = {
      id,
      fileHash: null,
      firstRevision,
      ...times,
      server,
      machines,
      isForced: false,
    };
    this.#setHold('held');
  }

  /** Starts musterd on machines that have accepted the restored store. */
  async bringBack(machines: readonly MemoryMachine[] = this.machines): Promise<void> {
    for (const machine of machines) {
      machine.acceptRestore(this.firstRevision);
      machine.start();
    }
    await this.clock.advance(4_000);
  }

  /** Does what `musterctl accept` does, and lets this much time pass. */
  async accept(ms = 30_000): Promise<void> {
    this.#setHold('accepted');
    await this.clock.advance(ms);
  }

  /** Does what `musterctl accept --replace` does for these units. */
  async replace(...units: readonly string[]): Promise<void> {
    const copies = keptCopies(await this.snapshot()).filter(({ unit }) => units.includes(unit));
    const origin = { by: 'test' };
    await this.machine(1).registry.units.restores.releaseKept(
      copies.map((copy) => ({ ...copy, origin })),
    );
  }

  /** The maps of the result change with the cluster. */
  async snapshot(): Promise<ClusterSnapshot> {
    const view = await this.machine(1).registry.units.cluster();
    const snapshot = await view.atLeast(this.store.revision, 5_000);
    await view.close();
    return snapshot;
  }

  /** Returns `UNIT MACHINE` for each kept copy. */
  async kept(): Promise<string[]> {
    return keptCopies(await this.snapshot()).map(({ unit, machine }) => `${unit} ${machine}`);
  }

  /** Returns `UNIT MACHINE OUTCOME` for each line of the preview. */
  async preview(): Promise<string[]> {
    const { copies } = previewRestoreAcceptance(await this.snapshot());
    return copies.map(({ unit, machine, outcome }) => `${unit} ${machine} ${outcome}`);
  }

  /** Returns a function that lists the jobs which any systemd has been asked for since now. */
  watchJobs(): () => string[] {
    const before = this.machines.map(({ systemd }) => systemd.asked.length);
    return () =>
      this.machines.flatMap(({ id, systemd }, i) =>
        systemd.asked.slice(before[i]).map(({ type, unit }) => `${type} ${unit} ${id}`),
      );
  }

  #setHold(hold: RestoreHoldState): void {
    this.store.put('/muster/restore', JSON.stringify({ ...this.#record, hold }));
  }
}
