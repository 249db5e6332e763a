import { fork } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Answer, Order } from './simulator.ts';

/** A child process that simulates machines. */
export class SimulatorProcess {
  readonly #child: ChildProcess;
  #last: Promise<unknown> = Promise.resolve();

  /** @param profileIn - directory for a CPU profile; null: no profile */
  constructor(profileIn: string | null) {
    const profiling = profileIn === null ? [] : ['--cpu-prof', `--cpu-prof-dir=${profileIn}`];
    const program = join(import.meta.dirname, 'main.ts');
    // With the default young generation, long collections would stop all its machines at once.
    const execArgv = ['--min-semi-space-size=128', '--max-semi-space-size=128', ...profiling];
    this.#child = fork(program, ['--simulator'], { execArgv: [...process.execArgv, ...execArgv] });
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  /**
   * Sends one order after the other. @returns the answer to a `starts` order; else an empty list
   */
  send(order: Order): Promise<readonly number[]> {
    const sent = this.#last.then(() => this.#send(order));
    this.#last = sent.catch(() => undefined);
    return sent;
  }

  async stop(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const ended = once(this.#child, 'exit');
    this.#child.disconnect();
    await ended;
  }

  #send(order: Order): Promise<readonly number[]> {
    const child = this.#child;
    return new Promise((resolve, reject) => {
      const over = (): void => reject(new Error('a process of simulated machines has ended'));
      child.once('exit', over);
      child.once('message', (answer: Answer) => {
        child.off('exit', over);
        if (answer.type === 'done') resolve(answer.times);
        else reject(new Error(answer.message));
      });
      child.send(order, (error) => {
        if (error !== null) reject(error);
      });
    });
  }
}

/** The resources that a process has used so far. */
export interface ProcessUsage {
  readonly cpuMs: number;
  readonly rssMb: number;
}

const ticksPerSecond = 100;

/** @throws if there is no such process */
export function usageOf(pid: number): ProcessUsage {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  // After the command's name in brackets, utime and stime have the indexes 11 and 12.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const ticks = Number(fields[11]) + Number(fields[12]);
  const rssKb = Number(/^VmRSS:\s*(\d+)/m.exec(status)?.[1] ?? Number.NaN);
  return { cpuMs: (ticks * 1000) / ticksPerSecond, rssMb: rssKb / 1024 };
}
