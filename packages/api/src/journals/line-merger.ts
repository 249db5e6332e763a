import type { JournalLine } from '@muster/protocol/journal';

/** Reading from a machine pauses while this many of its characters are queued. */
const maxQueued = 512 * 1024;

interface Queue {
  readonly items: { readonly line: JournalLine; readonly size: number; readonly dueAt: number }[];
  size: number;
  isOpen: boolean;
}

/** Orders the lines of several machines by time, and keeps the order of each machine. */
export class JournalLineMerger {
  readonly #queues = new Map<string, Queue>();
  readonly #windowMs: number;

  /** @param windowMs - how long an entry waits for older ones of other machines; may be Infinity */
  constructor(windowMs: number) {
    this.#windowMs = windowMs;
  }

  open(machine: string): void {
    this.#queues.set(machine, { items: [], size: 0, isOpen: true });
  }

  close(machine: string): void {
    this.#queueOf(machine).isOpen = false;
  }

  add(machine: string, line: JournalLine, size: number, now: number): void {
    const queue = this.#queueOf(machine);
    queue.items.push({ line, size, dueAt: now + this.#windowMs });
    queue.size += size;
  }

  isFull(machine: string): boolean {
    return this.#queueOf(machine).size >= maxQueued;
  }

  isFinished(): boolean {
    return this.#queues.values().every(({ isOpen, items }) => !isOpen && items.length === 0);
  }

  /** Removes and returns the lines that are ready to be sent, in order of time. */
  take(now: number): JournalLine[] {
    const queues = [...this.#queues.values()];
    const lines: JournalLine[] = [];
    // A half-full queue does not wait for the window, or a busy machine would fall behind for ever.
    const isUrgent = ({ items: [first], size }: Queue): boolean =>
      first !== undefined &&
      (first.dueAt <= now || (this.#windowMs < Infinity && size >= maxQueued / 2));
    while (queues.length > 0) {
      const oldest = queues.reduce((a, b) => (timeOf(b) < timeOf(a) ? b : a));
      const isCertain =
        timeOf(oldest) < 0 || queues.every(({ isOpen, items }) => !isOpen || items.length > 0);
      const item = isCertain || queues.some(isUrgent) ? oldest.items.shift() : undefined;
      if (item === undefined) break;
      oldest.size -= item.size;
      lines.push(item.line);
    }
    return lines;
  }

  #queueOf(machine: string): Queue {
    const queue = this.#queues.get(machine);
    if (queue === undefined) throw new Error(`no queue was opened for ${machine}`);
    return queue;
  }
}

/** The sort key of a queue. Lines other than entries get -1, so that they are sent at once. */
function timeOf({ items: [first] }: Queue): number {
  if (first === undefined) return Infinity;
  return first.line.type === 'entry' ? first.line.at : -1;
}
