import { randomBytes } from 'node:crypto';
import { BuildInterruptedError } from '@muster/builds/build-interrupted';
import { runBuild } from '@muster/builds/run-build';
import { ApiError } from '@muster/client/api-error';
import { CommandFailedError } from '@muster/core/runtime/command-errors';
import { MusterError } from '@muster/core/runtime/errors';
import { linkSignals } from '@muster/core/runtime/signals';
import type { BuildCaller, BuildJob, BuildLine } from '@muster/protocol/bodies';
import { errorCodes } from '@muster/protocol/schemas/error-codes';
import type { ControlContext } from '../common/context.ts';
import { isErrorCode } from '../common/errors.ts';
import { BuildLog } from './build-log.ts';
import { serverBuildHost } from './server-build-host.ts';

/**
 * A response ends after this time, and its follower asks again. A connection alone proves nothing,
 * because that of a closed laptop stays open for many minutes.
 */
const responseMs = 90_000;
/** A follower has this long to ask again. */
const graceMs = 15_000;
const heartbeatMs = 5000;
/** The lines of this time are sent together. */
const batchMs = 100;

/** One build that this server drives, with its log and its followers. */
export class DrivenBuild {
  readonly id = randomBytes(8).toString('hex');
  readonly project: string;
  /** The caller that has started it, with whose identity and limits it runs. */
  readonly caller: BuildCaller;
  readonly job: BuildJob;
  /** Resolves when the build has ended. It never rejects. */
  readonly ended: Promise<void>;
  readonly #context: ControlContext;
  readonly #log = new BuildLog();
  readonly #cancel = new AbortController();
  readonly #end = new AbortController();
  /** All that have ever followed, each with the monotonic time until which it counts. */
  readonly #followers = new Map<string, { until: number }>();
  #progress: string | null = null;
  #result: BuildLine | null = null;

  constructor(context: ControlContext, project: string, caller: BuildCaller, job: BuildJob) {
    this.#context = context;
    this.project = project;
    this.caller = caller;
    this.job = job;
    this.ended = this.#run();
  }

  /** Aborts when the build has ended. */
  get endSignal(): AbortSignal {
    return this.#end.signal;
  }

  /** Whether the build has neither ended nor been canceled. */
  get isRunning(): boolean {
    return this.#result === null && !this.#cancel.signal.aborted;
  }

  get isFollowed(): boolean {
    const now = this.#context.clock.monotonic();
    return this.#followers.values().some(({ until }) => until > now);
  }

  hasHadFollower(follower: string): boolean {
    return this.#followers.has(follower);
  }

  removeFollower(follower: string): void {
    this.#followers.set(follower, { until: 0 });
  }

  /** @param why - completes the sentence "the build was canceled, because …" */
  cancel(why: string): void {
    const message = `the build of ${this.project} was canceled, because ${why}`;
    this.#cancel.abort(new BuildInterruptedError(message));
  }

  /**
   * Adds a follower at once, and returns the lines of its response.
   * @param signal - aborts when the follower disconnects
   */
  follow(follower: string, offset: number, signal: AbortSignal): AsyncGenerator<BuildLine> {
    const endsAt = this.#context.clock.monotonic() + responseMs;
    const presence = { until: signal.aborted ? 0 : endsAt + graceMs };
    this.#followers.set(follower, presence);
    signal.addEventListener('abort', () => (presence.until = 0), { once: true });
    return this.#lines(offset, endsAt, signal);
  }

  async *#lines(start: number, endsAt: number, signal: AbortSignal): AsyncGenerator<BuildLine> {
    const { clock } = this.#context;
    using wake = linkSignals([signal, this.#end.signal]);
    let [offset, progress, sentAt] = [start, null as string | null, clock.monotonic()];
    while (!signal.aborted && clock.monotonic() < endsAt) {
      const read = this.#log.read(offset);
      offset = read.offset;
      if (read.lines.length === 0 && this.#result !== null) return yield this.#result;

      if (progress !== this.#progress || clock.monotonic() - sentAt >= heartbeatMs) {
        [progress, sentAt] = [this.#progress, clock.monotonic()];
        yield { type: 'progress', text: progress };
      }
      if (read.lines.length > 0) yield { type: 'log', ...read };
      else await clock.sleep(batchMs, wake.signal);
    }
  }

  async #run(): Promise<void> {
    const { project, caller, job } = this;
    const { signal, unlink } = linkSignals([this.#cancel.signal, this.#context.closing]);
    const reporter = {
      print: (line: string) => this.#log.add(line),
      progress: (text: string | null) => void (this.#progress = text),
    };
    const host = serverBuildHost(this.#context, caller, reporter);
    const inputs = job.files.map(({ digest }) => digest);
    const hold = (isHeld: boolean) => this.#context.units.bundles.setHeld(inputs, isHeld);
    try {
      await hold(true);
      const outputs = await runBuild({ host, reporter, project, signal }, job);
      const { revision } = (await this.#context.units.cluster()).snapshot();
      this.#result = { type: 'done', outputs, revision };
    } catch (error) {
      this.#result = this.#failureLine(error);
    } finally {
      unlink();
      this.#end.abort('ended');
      await hold(false).catch(() => null);
    }
  }

  #failureLine(thrown: unknown): BuildLine {
    const { closing, self, log } = this.#context;
    if (closing?.aborted) {
      const message = `the musterd of ${self.hostname}, which drives the build, is stopping`;
      return { type: 'failed', message, isInterrupted: true };
    }
    const error: unknown = this.#cancel.signal.reason ?? thrown;
    if (error instanceof CommandFailedError) {
      const isInterrupted = error instanceof BuildInterruptedError;
      return { type: 'failed', message: error.message, isInterrupted };
    }
    if (error instanceof ApiError)
      return { type: 'error', status: error.status, code: error.code, message: error.message };
    if (error instanceof MusterError) {
      const { code, message } = error;
      return {
        type: 'error',
        status: isErrorCode(code) ? errorCodes[code][0] : 500,
        code,
        message,
      };
    }
    log?.warn({ project: this.project, err: error }, 'build failed');
    const message = `something went wrong inside the musterd of ${self.hostname}; see its log`;
    return { type: 'error', status: 500, code: 'internal', message };
  }
}
