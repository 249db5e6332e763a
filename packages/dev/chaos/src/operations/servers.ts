import { rm } from 'node:fs/promises';
import type { Cluster } from '@muster/lab/cluster';
import { waitFor } from '@muster/lab/lab';
import { monotonicMs } from '../evidence.ts';
import type { PastFault } from '../faults/fault.ts';

/** The operator waits this long for each step. It only ends a run that has failed. */
const patienceMs = 120_000;

/** Waits until `look` returns null instead of what is still wrong. */
export function until(description: string, look: () => Promise<string | null>): Promise<null> {
  const probe = async () => {
    const saw = await look();
    return saw === null ? { done: true as const, value: null } : { done: false as const, saw };
  };
  return waitFor(description, probe, patienceMs);
}

/** Takes machines away for as long as an operation needs, and brings them back into the cluster. */
export class Servers {
  readonly #cluster: Cluster;
  readonly #faults: PastFault[];
  readonly #lost = new Map<number, { kind: 'power-cut' | 'cut'; from: number }>();
  /** Machine → when it last got a new key, which older backups do not know. */
  readonly #renewedAt = new Map<number, number>();

  /** @param faults - gets each loss when it is over */
  constructor(cluster: Cluster, faults: PastFault[]) {
    this.#cluster = cluster;
    this.#faults = faults;
  }

  get lost(): readonly number[] {
    return [...this.#lost.keys()];
  }

  async lose(machine: number, kind: 'power-cut' | 'cut'): Promise<void> {
    this.#lost.set(machine, { kind, from: monotonicMs() });
    await this.#cluster.lab[kind === 'cut' ? 'cut' : 'kill'](machine);
  }

  /** Cuts the power. The machine will boot with its name, id and address, and muster newly installed. */
  async destroy(machine: number): Promise<void> {
    const { lab } = this.#cluster;
    await lab.sh(machine, 'rm /etc/systemd/system/multi-user.target.wants/muster*.service');
    await this.lose(machine, 'power-cut');
    await rm(lab.stateOf(machine), { recursive: true });
  }

  async bringBack(machine: number): Promise<void> {
    const loss = this.#lost.get(machine);
    if (loss === undefined) return;
    const { kind, from } = loss;
    const forMs = monotonicMs() - from;
    await this.#cluster.lab[kind === 'cut' ? 'mend' : 'boot'](machine);
    this.#lost.delete(machine);
    this.#faults.push({ fault: { kind, machine, forMs }, from, until: monotonicMs() });
  }

  noteNewKey(machine: number): void {
    this.#renewedAt.set(machine, monotonicMs());
  }

  hasNewKeySince(machine: number, time: number): boolean {
    return (this.#renewedAt.get(machine) ?? 0) > time;
  }

  /** @param role - that of the token; null: the machine joins without one */
  async join(machine: number, via: number, role: 'server' | 'worker' | null): Promise<void> {
    const { lab } = this.#cluster;
    const invitation = role === null ? '' : await lab.sh(via, `musterctl token create ${role}`);
    const token = /muster1_\w+/.exec(invitation)?.[0] ?? '';
    await lab.sh(machine, `musterctl join ${this.#cluster.at(via).address} ${token}`);
    if (role !== null) this.noteNewKey(machine);
  }

  /** Waits until so many servers vote and answer, and no other one is listed. */
  async untilVoting(count: number, via: number): Promise<void> {
    const api = await this.#cluster.api(via);
    await until(`${count} servers with a vote`, async () => {
      const { votes, servers } = await api.servers();
      const isWhole =
        votes.voters === count && votes.answering === count && servers.length === count;
      return isWhole ? null : JSON.stringify({ votes, servers });
    });
  }
}
