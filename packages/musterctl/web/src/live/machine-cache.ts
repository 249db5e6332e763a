import type { EventBody } from '@muster/protocol/schemas/event';
import type { ClusterResponses, LastKnownMachine } from '../model/cluster.ts';
import { readEvents } from './read-events.ts';

/** How long a machine is still shown after the cluster has stopped listing it. */
const keepMs = 3_600_000;

/** Caches host names and metadata, so that a machine stays in place after its record is gone. */
export class MachineCache {
  readonly known = new Map<string, LastKnownMachine>();
  readonly #seenAt = new Map<string, number>();
  readonly #searched = new Set<string>();

  takeResponses({ machines, summary }: ClusterResponses): void {
    const now = Date.now();
    for (const machine of machines) this.known.set(machine.id, machine);
    for (const { id } of [...machines, ...summary.absent]) this.#seenAt.set(id, now);
    for (const [id, at] of this.#seenAt) if (now - at > keepMs) this.#forget(id);
  }

  /** Updates the cache from an event, and returns whether anything changed. */
  takeEvent(event: EventBody): boolean {
    const id = event.machine ?? '';
    if (event.type === 'machine-forgotten') return this.#forget(id);
    if (event.type !== 'machine-left' || event.details.from === null || this.known.has(id))
      return false;
    this.known.set(id, event.details.from);
    this.#seenAt.set(id, Date.now());
    return true;
  }

  /** Looks up unknown machines once in `machine-left` events. @returns whether it found any */
  async search({ summary, updates }: ClusterResponses): Promise<boolean> {
    const missed = [
      ...summary.absent.map(({ id }) => id),
      ...updates.machines.map(({ machine }) => machine),
    ];
    const unknown = missed.filter((id) => !this.known.has(id) && !this.#searched.has(id));
    if (unknown.length === 0) return false;
    for (const id of unknown) this.#searched.add(id);
    const ends: EventBody[] = [];
    try {
      for await (const { events } of readEvents('follow=false&type=machine-left'))
        ends.push(...events);
    } catch {
      // If the search fails, the machines are shown without their metadata.
    }
    const wanted = ends.reverse().filter((end) => unknown.includes(end.machine ?? ''));
    return wanted.map((end) => this.takeEvent(end)).includes(true);
  }

  #forget(id: string): boolean {
    this.#seenAt.delete(id);
    return this.known.delete(id);
  }
}
