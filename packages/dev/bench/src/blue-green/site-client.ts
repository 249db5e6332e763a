import { once } from 'node:events';
import { monotonicMs } from '@muster/lab/fixtures/name-clients';
import type { Outside, Program } from '@muster/lab/fixtures/outside';
import { waitFor } from '@muster/lab/lab';
import { repository } from '@muster/lab/packages';
import type { Visit } from './visit.ts';

const programs = {
  browser: `${repository}/packages/dev/bench/src/blue-green/browser-client.mjs`,
  requests: `${import.meta.dirname}/request-client.ts`,
};

/** Controls `browser-client.mjs` or `request-client.ts`, which runs in the lab's network. */
export class SiteClient {
  readonly #program: Program;

  constructor(outside: Outside, program: keyof typeof programs, ...args: string[]) {
    this.#program = outside.start([process.execPath, programs[program], ...args]);
  }

  /** Returns the visits of one kind that have ended since a time. */
  visits(kind: Visit['kind'], since: number): Visit[] {
    const all = this.#program.lines.map((line): Visit => JSON.parse(line));
    return all.filter((visit) => visit.kind === kind && visit.to >= since);
  }

  send(line: string): void {
    this.#program.child.stdin.write(`${line}\n`);
  }

  /** Has the client make one visit, and returns it. */
  visit(kind: 'open-tab' | 'use-tab' | 'upload'): Promise<Visit> {
    const since = monotonicMs();
    this.send(kind);
    const probe = async () => {
      const [value] = this.visits(kind, since);
      return value ? { done: true as const, value } : { done: false as const, saw: 'nothing' };
    };
    return waitFor(kind, probe, 90_000);
  }

  /** Waits until `count` visits in a row have seen a version. */
  untilServed(kind: Visit['kind'], version: string, count: number): Promise<void> {
    const since = monotonicMs();
    const probe = async () => {
      const last = this.visits(kind, since).slice(-count);
      return last.filter(({ answer }) => answer === version).length === count
        ? { done: true as const, value: undefined }
        : { done: false as const, saw: last.map((each) => each.answer ?? each.error).join() };
    };
    return waitFor(`version ${version}`, probe, 90_000);
  }

  async close(): Promise<void> {
    const { child } = this.#program;
    child.stdin.end();
    if (child.exitCode === null) await once(child, 'close');
  }
}
