import { spawn } from 'node:child_process';
import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';
import type { Lab } from './lab.ts';

/** The result of polling one service. */
export interface Polled {
  readonly polls: number;
  /** Polls that no machine answered, in ms since the poller began. All of a round have one time. */
  readonly misses: readonly number[];
}

/**
 * A program for `node -e`. Every 100 ms it connects to each port on all machines at once. A poll is
 * answered when one of them sends anything within a second. It prints an empty line when it has
 * begun, and the result when its input ends.
 */
const program = `
  const { connect } = require('node:net');
  const [ports, hosts] = process.argv.slice(1).map((list) => list.split(','));
  const found = Object.fromEntries(ports.map((port) => [port, { polls: 0, misses: [] }]));
  const began = performance.now();
  const answers = (port, host) => new Promise((resolve, reject) => {
    const socket = connect({ port: Number(port), host, timeout: 1000 });
    const end = (act) => () => { socket.destroy(); act(); };
    socket.on('data', end(resolve));
    for (const event of ['error', 'timeout', 'end']) socket.on(event, end(reject));
  });
  const poll = async (port, at) => {
    found[port].polls += 1;
    await Promise.any(hosts.map((host) => answers(port, host))).catch(() => found[port].misses.push(at));
  };
  const timer = setInterval(() => {
    const at = Math.round(performance.now() - began);
    for (const port of ports) poll(port, at);
  }, 100);
  console.log();
  process.stdin.resume().on('end', () => {
    clearInterval(timer);
    setTimeout(() => { console.log(JSON.stringify(found)); process.exit(0); }, 1500);
  });
`;

/** Returns the rounds of polls that more than `most` services missed, one line for each. */
export function roundsMissedByMore(polled: ReadonlyMap<number, Polled>, most: number): string[] {
  const rounds = new Map<number, number[]>();
  for (const [port, { misses }] of polled) {
    for (const at of misses) rounds.set(at, [...(rounds.get(at) ?? []), port]);
  }
  return [...rounds]
    .filter(([, ports]) => ports.length > most)
    .map(([at, ports]) => `at ${at} ms: ${ports.join(', ')}`);
}

/** Asks services over the network all the time, on whichever machine they answer. */
export class ServicePoller {
  /** Resolves when the polls have begun. */
  readonly begun: Promise<unknown>;
  readonly #child: ChildProcessWithoutNullStreams;
  #output = '';

  constructor(lab: Lab, ports: readonly number[], addresses: readonly string[]) {
    const command = ['node', '-e', program, ports.join(','), addresses.join(',')];
    this.#child = spawn('scripts/lab', ['--name', lab.name, 'net', ...command], {
      cwd: resolve(import.meta.dirname, '../../../..'),
    });
    this.begun = once(this.#child.stdout, 'data');
    this.#child.stdout.setEncoding('utf8').on('data', (text: string) => (this.#output += text));
    this.#child.stderr.setEncoding('utf8').on('data', (text: string) => (this.#output += text));
  }

  /** @returns what was seen, by port */
  async stop(): Promise<ReadonlyMap<number, Polled>> {
    const closed = once(this.#child, 'close');
    this.#child.stdin.end();
    await closed;
    try {
      const found: Record<string, Polled> = JSON.parse(this.#output);
      return new Map(Object.entries(found).map(([port, polled]) => [Number(port), polled]));
    } catch {
      throw new Error(`the poller has failed: ${this.#output}`);
    }
  }
}
