import { setImmediate as nextTurn } from 'node:timers/promises';
import type { ControlContext } from '@muster/control/common/context';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Clock } from '@muster/core/runtime/clock';
import { InvalidInputError, MusterError } from '@muster/core/runtime/errors';
import type { JournalLine, MergedJournalRequest } from '@muster/protocol/journal';
import { jsonLines } from '../http/exchange.ts';
import { JournalLineMerger } from './line-merger.ts';
import { journalGapLine, MachineJournalReader } from './machine-reader.ts';
import type { JournalReadContext, SizedJournalLine } from './machine-reader.ts';
import { journalSourceMachines, maxJournalMachines, validateJournalSelection } from './sources.ts';

const windowMs = 1000;
/** How often to look for new units and machines. That scans all units, so not at each change. */
const rescanIntervalMs = 500;

/**
 * Yields the journals of all machines of some units, as lines of the type `JournalLine`.
 * @param signal - ends the readers, so it has to abort when the caller stops reading
 */
export async function* streamMergedJournal(
  context: ControlContext,
  request: MergedJournalRequest,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const { clock, units } = context;
  const { follow = false, resume } = request;
  if (follow && request.until !== undefined) {
    throw new InvalidInputError('a merged journal takes either follow or until, not both');
  }
  if (!follow && resume !== undefined) throw new InvalidInputError('resume needs follow');
  const beganAt = resume?.beganAt ?? Math.floor(clock.now());
  const reading = { context, request, beganAt, signal };
  const snapshot = (await units.cluster()).snapshot();
  if (resume === undefined)
    validateJournalSelection(snapshot, request, journalSourceMachines(snapshot, request, beganAt));
  const readers = new Readers(reading);
  yield jsonLines(readers.update(snapshot));
  if (resume === undefined) {
    const merge = new MergedStream(clock, Infinity, signal);
    for (const reader of readers.all.values()) merge.add(reader.machine, reader.past());
    while (!merge.isFinished() && !signal.aborted) yield jsonLines(await merge.next());
  }
  if (signal.aborted) return;
  yield jsonLines([{ type: 'current', beganAt }]);
  if (follow) yield* followAll(reading, readers);
}

async function* followAll(
  { context: { clock, units }, signal }: JournalReadContext,
  readers: Readers,
): AsyncGenerator<Uint8Array> {
  const merge = new MergedStream(clock, windowMs, signal);
  const started = new Set<MachineJournalReader>();
  while (!signal.aborted) {
    for (const reader of readers.all.values()) {
      if (!started.has(reader)) merge.add(reader.machine, reader.follow());
      started.add(reader);
    }
    const lookAt = clock.monotonic() + rescanIntervalMs;
    while (clock.monotonic() < lookAt && !signal.aborted) yield jsonLines(await merge.next());
    try {
      if (!signal.aborted) yield jsonLines(readers.update((await units.cluster()).snapshot()));
    } catch (error) {
      // Go on during an outage of etcd, because the known machines can be read without it.
      if (!(error instanceof MusterError)) throw error;
    }
  }
}

/** Keeps a reader for each machine that has had one of the units during a request. */
class Readers {
  readonly all = new Map<string, MachineJournalReader>();
  readonly #reading: JournalReadContext;
  readonly #leftOut = new Set<string>();
  #seen: ClusterSnapshot | null = null;

  constructor(reading: JournalReadContext) {
    this.#reading = reading;
    for (const position of reading.request.resume?.positions.slice(0, maxJournalMachines) ?? []) {
      this.all.set(position.machine, new MachineJournalReader(reading, position.machine, position));
    }
  }

  /** Adds readers for new machines. Returns a `missing` line for each machine above the limit. */
  update(snapshot: ClusterSnapshot): JournalLine[] {
    if (snapshot === this.#seen) return [];
    this.#seen = snapshot;
    const sources = journalSourceMachines(snapshot, this.#reading.request, this.#reading.beganAt);
    const lines: JournalLine[] = [];
    for (const [machine, stays] of sources) {
      if (this.all.has(machine) || this.#leftOut.has(machine)) continue;
      if (this.all.size < maxJournalMachines) {
        this.all.set(machine, new MachineJournalReader(this.#reading, machine));
      } else {
        this.#leftOut.add(machine);
        const message = `at most ${maxJournalMachines} journals are merged`;
        lines.push(journalGapLine(machine, stays, { code: 'too-many-machines', message }));
      }
    }
    for (const [machine, reader] of this.all) reader.update(sources.get(machine) ?? new Map());
    return lines;
  }
}

const maxWaitMs = 250;

/** Reads several machines at once into a `JournalLineMerger`, no faster than their lines are taken. */
class MergedStream {
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  readonly #merger: JournalLineMerger;
  readonly #waitingForRoom: (() => void)[] = [];
  /** Aborted to wake `next` when a line arrives or a reader ends. */
  #quiet = new AbortController();

  constructor(clock: Clock, windowMs: number, signal: AbortSignal) {
    this.#clock = clock;
    this.#signal = signal;
    this.#merger = new JournalLineMerger(windowMs);
    signal.addEventListener('abort', () => {
      this.#announce();
      this.#resume();
    });
  }

  /** @param lines - must not throw */
  add(machine: string, lines: AsyncIterable<SizedJournalLine>): void {
    this.#merger.open(machine);
    void this.#read(machine, lines);
  }

  isFinished(): boolean {
    return this.#merger.isFinished();
  }

  /** Waits up to 250 ms for input, and returns the lines that are ready, which may be none. */
  async next(): Promise<JournalLine[]> {
    await this.#clock.sleep(maxWaitMs, this.#quiet.signal);
    // Yield to the event loop, so that lines are sent in batches and other work is not starved.
    await nextTurn();
    this.#quiet = new AbortController();
    const lines = this.#merger.take(this.#clock.monotonic());
    this.#resume();
    return lines;
  }

  async #read(machine: string, lines: AsyncIterable<SizedJournalLine>): Promise<void> {
    for await (const { line, size } of lines) {
      this.#merger.add(machine, line, size, this.#clock.monotonic());
      this.#announce();
      while (this.#merger.isFull(machine) && !this.#signal.aborted) {
        await new Promise<void>((resolve) => void this.#waitingForRoom.push(resolve));
      }
      if (this.#signal.aborted) break;
    }
    this.#merger.close(machine);
    this.#announce();
  }

  #announce(): void {
    // Without a reason, each call would create an error with a stack.
    this.#quiet.abort('news');
  }

  #resume(): void {
    for (const resolve of this.#waitingForRoom.splice(0)) resolve();
  }
}
