import { readFileSync } from 'node:fs';
import { parseRecord, withTimeout } from '@muster/core';
import type { Clock } from '@muster/core';
import type { Environment, ManagerKind } from '../files/locations.ts';
import { runProgram } from '../programs/run-program.ts';
import { plainOutputEnvironment } from './program.ts';

export interface OomKillOptions {
  readonly manager: ManagerKind;
  readonly env: Environment;
  readonly clock: Clock;
  /** The signal ends journalctl, which would keep the process from exiting. */
  readonly signal: AbortSignal;
  /** The directory has `proc` and `sys` in it. Absent: it is `/`. */
  readonly root?: string;
}

/** This is the id of systemd's message that the kernel has killed a process of a unit. */
const outOfMemory = 'fe6faa94e7774663a0da52717891d8ef';
/** The message about a kill is in the journal after this time at the latest. */
const loggedAfterMs = 60_000;
const maxWaitMs = 1000;
const journalTimeoutMs = 60_000;
/** The pause after a failed search is so many times as long as the search, which spares the disk. */
const pauseFactor = 10;

/**
 * Counts the OOM kills of each unit in this boot. They come from the journal, because the kernel's
 * count ends with the cgroup. journalctl runs only after the kernel's count for the machine has grown.
 */
export class OomKills {
  readonly #options: OomKillOptions;
  readonly #counts = new Map<string, number>();
  #cursor: string | null = null;
  #isKnown = false;
  #pausedUntil = 0;
  #reading: Promise<void> | null = null;
  #kernel = { kills: -1, seenAt: 0, isCounted: false };

  constructor(options: OomKillOptions) {
    this.#options = options;
  }

  /** Returns the last counts if journalctl is slow. null: there are none yet, or it has failed. */
  async read(): Promise<ReadonlyMap<string, number> | null> {
    const { clock, signal, root = '' } = this.#options;
    const kills = Number(
      /^oom_kill (\d+)$/m.exec(readFileSync(`${root}/proc/vmstat`, 'utf8'))?.[1],
    );
    if (kills === 0) this.#isKnown = true;
    if (kills !== this.#kernel.kills) {
      this.#kernel = { kills, seenAt: clock.monotonic(), isCounted: kills === 0 };
    }
    if (!this.#kernel.isCounted && !signal.aborted && clock.monotonic() >= this.#pausedUntil) {
      this.#reading ??= this.#readJournal().finally(() => (this.#reading = null));
      await withTimeout(this.#reading, maxWaitMs, clock);
    }
    return this.#isKnown ? this.#counts : null;
  }

  async #readJournal(): Promise<void> {
    const { manager, env, clock, signal } = this.#options;
    const kernel = this.#kernel;
    const began = clock.monotonic();
    const isLast = began - kernel.seenAt >= loggedAfterMs;
    const field = manager === 'user' ? 'USER_UNIT' : 'UNIT';
    const command = [
      'journalctl',
      '--boot',
      '--output=json',
      `--output-fields=${field}`,
      // --after-cursor can skip a new entry if the journal has dropped that of the cursor.
      ...(this.#cursor === null ? [] : [`--cursor=${this.#cursor}`]),
      `MESSAGE_ID=${outOfMemory}`,
      // Any process can log this id, but only journald sets fields that begin with `_`.
      manager === 'user' ? `_UID=${process.getuid?.() ?? 0}` : '_PID=1',
    ];
    const options = { env: plainOutputEnvironment(env), timeoutMs: journalTimeoutMs, signal };
    const { status, stdout } = await runProgram(command, options);
    for (const line of stdout.split('\n')) {
      const entry = parseRecord(line, (f) => ({ unit: f.text(field), cursor: f.text('__CURSOR') }));
      if (entry.type === 'malformed' || entry.record.cursor === this.#cursor) continue;
      const { unit, cursor } = entry.record;
      this.#counts.set(unit, (this.#counts.get(unit) ?? 0) + 1);
      this.#cursor = cursor;
    }
    this.#isKnown = status === 0;
    kernel.isCounted = this.#isKnown && isLast;
    const now = clock.monotonic();
    if (!this.#isKnown) this.#pausedUntil = now + (now - began) * pauseFactor;
  }
}
