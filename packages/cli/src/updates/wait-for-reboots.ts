import type { ApiClient } from '@muster/client';
import type { RebootBegunBody, UpdatesBody } from '@muster/protocol';
import { OperationError } from '../args/errors.ts';
import { messageIntervalMs, pollOperationOrThrow } from '../progress/poll-operation.ts';
import type { WaitContext } from '../progress/poll-operation.ts';
import { hostnameLookup, updateReasonText } from './update-lines.ts';
import type { MachineUpdate } from './update-lines.ts';

interface Waiting extends Omit<WaitContext, 'revision'> {
  readonly begun: readonly RebootBegunBody[];
  /** Whether progress output is suppressed. */
  readonly isQuiet: boolean;
}

/** Tolerate a long outage, because the contacted musterd or the only etcd may be rebooting. */
const outageTimeoutMs = 15 * 60_000;

/**
 * Waits until machines have been rebooted and checked, and prints their steps.
 * @throws {OperationError} if a reboot fails or is canceled, or on a timeout
 * @throws {InterruptedError}
 */
export async function waitForReboots(
  client: ApiClient,
  waiting: Waiting,
): Promise<readonly MachineUpdate[]> {
  const { begun, timeout } = waiting;
  const revision = Math.max(...begun.map((each) => each.revision));
  const progress = new Progress(waiting);
  await pollOperationOrThrow({
    ...waiting,
    revision,
    outageTimeoutMs,
    ask: () => client.updates(revision),
    // Use a fixed pause, because slow responses here come from a rebooting etcd, not from load.
    pauseMs: () => 500,
    isOver: (updates) => {
      progress.show(updates);
      return progress.done.size === begun.length;
    },
    timedOut: () => `it is not done after ${timeout} s, and goes on: see \`musterctl updates\``,
    goesOn: 'the reboot goes on',
  });
  return [...progress.done.values()];
}

class Progress {
  readonly done = new Map<string, MachineUpdate>();
  readonly #waiting: Waiting;
  /** The status that was last printed about each machine. */
  readonly #shown = new Map<
    string,
    { readonly state: string; readonly line: string; readonly at: number }
  >();

  constructor(waiting: Waiting) {
    this.#waiting = waiting;
  }

  /** Prints each machine's progress. @throws {OperationError} if a reboot fails or is canceled */
  show(body: UpdatesBody): void {
    const nameOf = hostnameLookup(body);
    for (const { machine, bootId } of this.#waiting.begun) {
      if (this.done.has(machine)) continue;
      const now = body.machines.find((each) => each.machine === machine);
      const name = nameOf(machine);
      if (now === undefined || (now.task !== 'reboot' && now.bootId === bootId)) {
        throw new OperationError(`the reboot of ${name} was called off`);
      }
      if (now.problem !== null) {
        throw new OperationError(
          `${name}: ${updateReasonText(now, nameOf)}. Mend it and it goes on; \`musterctl uncordon ${name}\` takes it as it is`,
        );
      }
      if (now.task === 'reboot')
        this.#print(now, `${name}: ${now.state}, ${updateReasonText(now, nameOf)}`);
      else {
        this.done.set(machine, now);
        this.#print({ machine, state: 'updated' }, `${name} has rebooted.`);
      }
    }
  }

  /** Prints a new state at once, but rate-limits changed details within the same state. */
  #print({ machine, state }: Pick<MachineUpdate, 'machine' | 'state'>, line: string): void {
    const [last, at] = [this.#shown.get(machine), performance.now()];
    if (last?.state === state && (last.line === line || at - last.at < messageIntervalMs)) return;
    this.#shown.set(machine, { state, line, at });
    if (!this.#waiting.isQuiet) this.#waiting.terminal.print(line);
  }
}
