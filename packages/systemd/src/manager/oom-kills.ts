import { readFileSync } from 'node:fs';
import type { Clock } from '@muster/core/runtime/clock';
import { withTimeout } from '@muster/core/runtime/timeout';
import { parseRecord } from '@muster/core/text/json-fields';
import type { ManagerContext } from '../files/locations.ts';
import { runProgram } from '../programs/run-program.ts';
import { plainOutputEnvironment } from './journalctl.ts';

export interface OomKillOptions extends ManagerContext {
  readonly clock: Clock;
  /** Terminates journalctl, which would otherwise keep the process from exiting. */
  readonly signal: AbortSignal;
  /** The directory that contains `proc` and `sys`. The default is `/`. */
  readonly root?: string;
}

/** The journal id of systemd's message that the OOM killer has ended a process of a unit. */
const outOfMemory = 'fe6faa94e7774663a0da52717891d8ef';
/** The longest time that the message about an OOM kill takes to reach the journal. */
const loggedAfterMs = 60_000;
const maxWaitMs = 1000;
const journalTimeoutMs = 60_000;
/** After a failed search, pause for this multiple of its duration, to spare the disk. */
const pauseFactor = 10;

/**
 * Counts each unit's OOM kills in this boot. It reads the journal, because the kernel's count is
 * lost with the cgroup. journalctl runs only after the kernel's count for the machine has grown.
 */
export class OomKillCounter {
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

  /** Returns the counts, which are stale if journalctl is slow. Null if they are not known. */
  async read(): Promise<ReadonlyMap<string, number> | null> {
    const { clock, signal, root = '' } = this.#options;
    const vmstat = readFileSync(`${root}/proc/vmstat`, 'utf8');
    const kills = Number(/^oom_kill (\d+)$/m.exec(vmstat)?.[1]);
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
      // --after-cursor could skip a new entry if the cursor's own entry has been rotated away.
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
