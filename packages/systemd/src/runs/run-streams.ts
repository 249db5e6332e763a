import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { createServer } from 'node:net';
import type { Server, Socket } from 'node:net';
import { join } from 'node:path';
import { PassThrough, Readable } from 'node:stream';
import type { Writable } from 'node:stream';
import type { RunOutput } from '@muster/core';
import { escapeSpecifiers } from '../files/lease-binding.ts';

/** A process outside the unit may have been handed its output, and may never close it. */
const lastOutputMs = 5_000;

const names = [
  ['stdin', 'StandardInput'],
  ['stdout', 'StandardOutput'],
  ['stderr', 'StandardError'],
] as const;

/** Removes the sockets of a run, which a musterd that has crashed leaves behind. */
export function removeSockets(directory: string): void {
  for (const [name] of names) rmSync(join(directory, name), { force: true });
}

/** Carries the input and output of a command. It holds only a few pieces of each. */
export class RunStreams {
  readonly #input = new PassThrough();
  readonly #output = new Readable({ objectMode: true, highWaterMark: 4, read: () => this.#flow() });
  readonly #sources = new Set<Readable>();
  readonly #sinks: Writable[] = [];
  readonly #servers: Server[] = [];
  readonly #writers = new Set<() => void>();
  readonly #onEnd: () => void;
  #takesInput = true;
  #isAbandoned = false;
  /** This timer runs from the end of the command to that of its output. */
  #silence: NodeJS.Timeout | undefined;

  /** @param onEnd - called when an output has ended, which the command probably has too */
  constructor(onEnd: () => void) {
    this.#onEnd = onEnd;
  }

  get output(): AsyncIterable<RunOutput> {
    return this.#output;
  }

  /**
   * Opens the three sockets, and returns the lines with which a service connects to them.
   * @param beforeInput - is awaited before any input goes to the socket
   */
  async listen(
    directory: string,
    beforeInput: (socket: Socket) => Promise<void>,
  ): Promise<string[]> {
    for (const [name] of names) {
      // systemd shuts down the direction that the command does not need.
      const server = createServer({ allowHalfOpen: name === 'stdin' }, (socket) =>
        name === 'stdin'
          ? this.feed(socket, () => beforeInput(socket))
          : this.collect(name, socket),
      );
      this.#servers.push(server);
      await once(server.listen(join(directory, name)), 'listening');
      server.on('error', () => undefined);
    }
    return names.map(([name, option]) => `${option}=file:${escapeSpecifiers(directory)}/${name}`);
  }

  /** Of several commands, only the first one gets the input. */
  feed(sink: Writable, before?: () => Promise<void>): void {
    sink.on('error', () => this.dropInput());
    const isEmpty = this.#input.writableEnded && this.#input.readableLength === 0;
    if (this.#sinks.push(sink) > 1) sink.end();
    else if (before === undefined || isEmpty) this.#input.pipe(sink);
    else void before().then(() => this.#input.pipe(sink));
  }

  collect(stream: RunOutput['stream'], source: Readable): void {
    this.#sources.add(source);
    source.on('data', (data: Buffer) => {
      if (!this.#isAbandoned && !this.#output.push({ stream, data })) source.pause();
    });
    source.on('error', () => source.destroy());
    source.on('close', () => {
      this.#sources.delete(source);
      this.#endIfRead();
      this.#onEnd();
    });
  }

  write(data: Uint8Array): Promise<void> {
    return new Promise((resolve) => {
      if (!this.#takesInput) return resolve();
      this.#writers.add(resolve);
      this.#input.write(data, () => {
        this.#writers.delete(resolve);
        resolve();
      });
    });
  }

  endInput(): void {
    if (this.#takesInput) this.#input.end();
    this.#takesInput = false;
  }

  /** Takes no more input, but does not let the command see an end of it. */
  dropInput(): void {
    this.#takesInput = false;
    for (const resolve of this.#writers) resolve();
    this.#writers.clear();
  }

  /** Throws all further output away, so that the command does not hang in a write. */
  abandon(): void {
    this.#isAbandoned = true;
    this.#output.push(null);
    this.#flow();
  }

  /** Has to be called when the command has ended. The rest of its output can still be read. */
  close(): void {
    this.dropInput();
    for (const sink of this.#sinks) sink.destroy();
    for (const server of this.#servers) server.close();
    this.#silence = setInterval(() => {
      for (const source of this.#sources) {
        // After a stall of musterd, the timer comes before the reads that are due.
        if (!source.isPaused()) setImmediate(() => source.isPaused() || source.destroy());
      }
    }, lastOutputMs).unref();
    this.#endIfRead();
  }

  #flow(): void {
    this.#silence?.refresh();
    for (const source of this.#sources) source.resume();
  }

  #endIfRead(): void {
    if (this.#silence === undefined || this.#sources.size > 0) return;
    clearInterval(this.#silence);
    this.#silence = undefined;
    this.#output.push(null);
  }
}
