import { setTimeout as sleep } from 'node:timers/promises';
import type { ApiClient } from '@muster/client';
import type { DrainBody } from '@muster/protocol';
import { InterruptedError, OperationError } from '../args/errors.ts';
import { withMachineLabels } from '../output/machine-label.ts';
import type { Terminal } from '../output/terminal.ts';
import { untilInterrupted } from '../progress/until-interrupted.ts';

interface Waiting {
  readonly machine: string;
  readonly begun: { readonly revision: number };
  /** null: no limit. */
  readonly limitMs: number | null;
  readonly nameOf: (id: string) => string;
  readonly terminal: Terminal;
  /** Nothing is printed. */
  readonly isQuiet: boolean;
}

const pauseMs = 300;
/** Without a terminal, a message about waiting appears at most once in this time. */
const messageIntervalMs = 10_000;

/**
 * Waits until a machine is drained, and shows where its units go.
 * @throws {OperationError} if somebody ends the drain, or it takes longer than the limit
 * @throws {InterruptedError}
 */
export async function waitForDrain(client: ApiClient, waiting: Waiting): Promise<DrainBody> {
  const { machine, begun, limitMs, nameOf, terminal } = waiting;
  const endsAt = Date.now() + (limitMs ?? Infinity);
  const progress = new Progress(waiting);
  let ended: DrainBody | null = null;
  const isInterrupted = await untilInterrupted(async (signal) => {
    while (ended === null) {
      const now = await client.drainStatus(machine, { afterRevision: begun.revision });
      progress.show(now);
      if (now.state === 'drained') ended = now;
      else if (now.task !== 'drain') {
        const verb = now.task === null ? 'uncordon' : 'reboot';
        throw new OperationError(`the drain of ${nameOf(machine)} was ended by \`${verb}\``);
      } else if (Date.now() >= endsAt) {
        const why = now.why === null ? '' : ` (${withMachineLabels(now.why, nameOf)})`;
        const seconds = (limitMs ?? 0) / 1000;
        throw new OperationError(`it is not done after ${seconds} s, and goes on${why}`);
      } else await sleep(pauseMs, undefined, { signal });
    }
  });
  terminal.progress(null);
  if (isInterrupted || ended === null) {
    throw new InterruptedError('interrupted; the drain goes on');
  }
  return ended;
}

/** Prints a line for each unit that moves, and says what the drain waits for. */
class Progress {
  readonly #waiting: Waiting;
  readonly #shown = new Set<string>();
  #lastAt = Date.now();

  constructor(waiting: Waiting) {
    this.#waiting = waiting;
  }

  show({ units, moved, of, why }: DrainBody): void {
    const { isQuiet, nameOf, terminal, machine } = this.#waiting;
    if (isQuiet) return;
    for (const { unit, type, to } of units) {
      if (type !== 'moves' || to === null) continue;
      const line = `${unit} goes to ${nameOf(to)}`;
      if (!this.#shown.has(line)) terminal.print(line);
      this.#shown.add(line);
    }
    const waits = why === null ? '' : `, waiting for ${withMachineLabels(why, nameOf)}`;
    const text = `${nameOf(machine)}: ${moved} of ${of} units have moved${waits}`;
    if (terminal.isLive) return terminal.progress(text);
    if (why === null || Date.now() - this.#lastAt < messageIntervalMs) return;
    this.#lastAt = Date.now();
    terminal.printError(text);
  }
}
