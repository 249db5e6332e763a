import type { EventBody } from '@muster/protocol/schemas/event';
import { fillMissingEventTimes, toEventEntry } from '../model/events.ts';
import type { EventEntry } from '../model/events.ts';
import { readEvents } from './read-events.ts';
import { hasHttpStatus, messageOf } from './requests.ts';
import { sleep } from './waiting.ts';

/** How many revisions of the history are read at a time. */
const pageRevisions = 1500;
export const maxEventLogEntries = 50_000;
const retryMs = 5000;
/** Events that arrive this soon after connecting may be old, so they get no arrival time. */
const catchUpMs = 2000;

/** The events that this tab has loaded, without gaps from some revision up to now. */
export class EventLog {
  /** The events, oldest first. The array is replaced on each change, never mutated. */
  entries: readonly EventEntry[] = [];
  isFollowing = false;
  isReading = false;
  /** The error from loading earlier events, if any. */
  problem: string | null = null;
  /** All events after this revision are loaded. The value is 0 if etcd has no earlier events. */
  #floor: number;
  #position: string;
  readonly #openedAt: number;
  readonly #onChange: (events: readonly EventBody[]) => void;

  /** @param onChange - is called on each change, with the newly streamed events, if any */
  constructor(revision: number, onChange: (events: readonly EventBody[]) => void) {
    this.#openedAt = revision;
    this.#floor = Math.max(0, revision - pageRevisions);
    this.#position = String(this.#floor);
    this.#onChange = onChange;
  }

  get hasEarlier(): boolean {
    return this.#floor > 0;
  }

  /** The time from which events are loaded, in ms since the epoch, or 0 if all are loaded. */
  get readSince(): number {
    return this.hasEarlier ? (this.entries[0]?.at ?? Date.now()) : 0;
  }

  /** Follows the stream until the signal aborts. A later call continues after the last event. */
  async follow(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        const liveFrom = Date.now() + catchUpMs;
        for await (const { events, position } of readEvents(`after=${this.#position}`, signal)) {
          if (signal.aborted) break;
          this.isFollowing = true;
          this.#position = position ?? this.#position;
          const arrival = Date.now() > liveFrom ? Date.now() : null;
          const added = events.map((event) =>
            toEventEntry(event, event.revision > this.#openedAt ? arrival : null),
          );
          if (added.length > 0) this.#keep(this.entries.concat(added));
          this.#onChange(events);
        }
      } catch (error) {
        if (hasHttpStatus(error, 410) && this.#position !== '0') {
          // etcd has compacted past our position. Reload from its oldest event, to avoid a gap.
          this.entries = [];
          this.#floor = 0;
          this.#position = '0';
          continue;
        }
      }
      this.isFollowing = false;
      this.#onChange([]);
      await sleep(retryMs, signal);
    }
  }

  /** Loads one more page of history, or as many as it takes to reach the time `until`. */
  async readEarlier(until = Infinity): Promise<void> {
    const canGoOn = (): boolean => this.hasEarlier && this.entries.length < maxEventLogEntries;
    if (this.isReading || !canGoOn()) return;
    this.isReading = true;
    this.problem = null;
    try {
      do {
        this.#onChange([]);
        await this.#readPage(Math.max(0, this.#floor - pageRevisions));
      } while (canGoOn() && this.readSince > until);
    } catch (error) {
      this.problem = messageOf(error);
    }
    this.isReading = false;
    this.#onChange([]);
  }

  async #readPage(after: number): Promise<void> {
    const floor = this.#floor;
    const page: EventEntry[] = [];
    try {
      for await (const { events } of readEvents(`after=${after}&follow=false`)) {
        for (const event of events)
          if (event.revision <= floor) page.push(toEventEntry(event, null));
        if ((events.at(-1)?.revision ?? 0) > floor) break;
      }
    } catch (error) {
      if (hasHttpStatus(error, 410) && after > 0) return this.#readPage(0);
      throw error;
    }
    if (this.#floor !== floor) return;
    this.#floor = after;
    this.#keep(page.concat(this.entries));
  }

  #keep(entries: readonly EventEntry[]): void {
    this.#floor = entries.at(-maxEventLogEntries - 1)?.revision ?? this.#floor;
    this.entries = entries.slice(-maxEventLogEntries);
    fillMissingEventTimes(this.entries);
  }
}
