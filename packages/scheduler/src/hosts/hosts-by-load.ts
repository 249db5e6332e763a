import type { Host } from './host.ts';

/** Keeps hosts sorted by load, then by id. A changed load moves only one entry. */
export class HostsByLoad {
  readonly #hosts: readonly Host[];
  readonly #loadOf: (host: Host) => number;
  /** The load by which each host is currently sorted in `#order`, indexed by rank. */
  readonly #loads: Float64Array;
  /** Ranks of the hosts, sorted by load. */
  readonly #order: Int32Array;

  /** @param hosts - sorted by id; the constructor sets their ranks */
  constructor(hosts: readonly Host[], loadOf: (host: Host) => number) {
    this.#hosts = hosts;
    this.#loadOf = loadOf;
    for (const [rank, host] of hosts.entries()) host.rank = rank;
    this.#loads = Float64Array.from(hosts, loadOf);
    const byLoad = hosts.map((_, rank) => rank).sort((a, b) => this.#load(a) - this.#load(b));
    this.#order = Int32Array.from(byLoad);
  }

  /** Returns the host at this position, counted from 0, or undefined past the end. */
  at(position: number): Host | undefined {
    return this.#hosts[this.#order[position] ?? -1];
  }

  /** Sorts some hosts by load, then by id. */
  sort(hosts: readonly Host[]): readonly Host[] {
    return hosts.toSorted((a, b) => this.#loadOf(a) - this.#loadOf(b) || a.rank - b.rank);
  }

  /** Has to be called when the load of a host may have changed. */
  loadChanged(host: Host): void {
    const { rank } = host;
    const before = this.#load(rank);
    const load = this.#loadOf(host);
    if (load === before) return;
    const from = this.#find(before, rank);
    const beyond = this.#find(load, rank);
    if (load > before) this.#order.copyWithin(from, from + 1, beyond);
    else this.#order.copyWithin(beyond + 1, beyond, from);
    this.#order[load > before ? beyond - 1 : beyond] = rank;
    this.#loads[rank] = load;
  }

  #load(rank: number): number {
    return this.#loads[rank] ?? 0;
  }

  /** Binary search: the first position that does not sort before this load and rank. */
  #find(load: number, rank: number): number {
    let low = 0;
    let high = this.#order.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      const other = this.#order[middle] ?? 0;
      const otherLoad = this.#load(other);
      if (otherLoad < load || (otherLoad === load && other < rank)) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
