import { ApiError } from '@muster/client/api-error';
import { UnreachableError } from '@muster/client/endpoint';
import { startRemoteExec } from '@muster/client/remote-run';
import type { RemoteExecResult, RemoteRun } from '@muster/client/remote-run';
import type { ExecFrameChannel } from '@muster/client/run-channel';
import type { ExecRequest } from '@muster/core/interfaces/exec';
import { messageOf } from '@muster/core/runtime/errors';
import { escapeControls } from '@muster/core/text/printable';
import { describeFsError } from '@muster/project-files/disk/file-problem';
import type { ExecTargetBody } from '@muster/protocol/bodies';
import { exitStatus } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { attachRawTerminal, forwardStdinToRun, printRunOutput } from './local-streams.ts';
import { exitOfRunResult, unknownExitStatus } from './run-exit.ts';
import type { RunExitStatus } from './run-exit.ts';

const attachMs = 60_000;
const pauseMs = 500;
const brokenPipeStatus = 141;

/**
 * Starts a run, and connects this process's streams and signals to it until it ends.
 * @throws {ApiError | UnreachableError} only if nothing was started
 */
export async function startAndAttachRun(
  context: CommandContext,
  place: ExecTargetBody,
  request: ExecRequest,
): Promise<RunExitStatus> {
  const channel = await context.connect().connectRun(place);
  return new Attendant(context, place, request).attend(channel);
}

class Attendant {
  readonly #context: CommandContext;
  readonly #place: ExecTargetBody;
  readonly #request: ExecRequest;
  /** Whether the run continues after the connection is lost, as jobs and --nohup do. */
  readonly #outlives: boolean;
  #run: RemoteRun | null = null;
  #wantsStop = false;
  #hasOutput = false;
  /** Whether somebody else started the job, in which case Ctrl-C does not stop it. */
  #isGuest = false;

  constructor(context: CommandContext, place: ExecTargetBody, request: ExecRequest) {
    this.#context = context;
    this.#place = place;
    this.#request = request;
    this.#outlives = request.nohup === true || request.work.type === 'job';
  }

  async attend(channel: ExecFrameChannel): Promise<RunExitStatus> {
    const signals = this.#outlives ? ['SIGINT'] : ['SIGINT', 'SIGTERM'];
    for (const signal of signals) process.on(signal, this.#onSignal);
    process.stdout.prependListener('error', this.#onOutputError);
    try {
      let result = await this.#begin(channel);
      // Also reconnect to deliver a stop request, because Ctrl-C kills the tunnel's ssh too.
      while (result.type === 'lost' && (this.#outlives || this.#wantsStop)) {
        this.#say(`warning: ${this.#lostContact(result.reason)}; trying to attach again`);
        result = await this.#attachAgain();
      }
      if (result.type !== 'lost') return this.#explainSilence(exitOfRunResult(result));
      const reason = `${this.#lostContact(result.reason)}, which stops the run`;
      return exitOfRunResult({ type: 'unknown', reason });
    } finally {
      for (const signal of signals) process.off(signal, this.#onSignal);
    }
  }

  /** A job that systemd cannot prepare has no output, and only its log has the reason. */
  #explainSilence(exit: RunExitStatus): RunExitStatus {
    const { work, unit } = this.#request;
    if (work.type !== 'job' || exit.status === 0 || this.#hasOutput) return exit;
    const message = exit.message ?? `error: ${unit} has failed: see "musterctl logs ${unit}"`;
    return { ...exit, message };
  }

  async #begin(channel: ExecFrameChannel): Promise<RemoteExecResult> {
    let run: RemoteRun;
    try {
      run = await startRemoteExec(channel, this.#request);
    } catch (error) {
      const isRefused =
        error instanceof ApiError && error.code !== 'run-lost' && error.status !== 500;
      return { type: isRefused ? 'not-started' : 'lost', reason: messageOf(error) };
    }
    const { work, terminal, unit } = this.#request;
    this.#isGuest = !run.isNew;
    const how = work.type === 'job' ? '' : `, as a copy of ${unit}`;
    if (work.type !== 'exec')
      this.#say(
        `${run.unit} ${run.isNew ? 'runs' : 'is already running'} on ${this.#place.hostname}${how}`,
      );
    if (this.#outlives) return this.#follow(run);
    const takeBack = terminal === undefined ? null : attachRawTerminal(run);
    forwardStdinToRun(run).catch((error: unknown) => {
      if (this.#run !== run) return;
      this.#say(`error: cannot read the input: ${messageOf(error)}`);
      run.stop();
    });
    try {
      return await this.#follow(run);
    } finally {
      takeBack?.();
      process.stdin.destroy();
    }
  }

  async #follow(run: RemoteRun): Promise<RemoteExecResult> {
    this.#run = run;
    if (this.#wantsStop && this.#isGuest) this.#leave();
    if (this.#wantsStop) run.stop();
    if (await printRunOutput(run)) this.#hasOutput = true;
    this.#run = null;
    return run.result;
  }

  async #attachAgain(): Promise<RemoteExecResult> {
    const signal = AbortSignal.timeout(attachMs);
    let why = 'there was no answer';
    while (!signal.aborted) {
      await new Promise((resolve) => setTimeout(resolve, pauseMs));
      try {
        const channel = await this.#context.connect().connectRun(this.#place, signal);
        return await this.#follow(
          await startRemoteExec(channel, { ...this.#request, attachOnly: true }),
        );
      } catch (error) {
        if (!signal.aborted) why = messageOf(error);
        if (!isRetryable(error)) break;
      }
    }
    return { type: 'unknown', reason: this.#lostContact(why) };
  }

  #onSignal = (): void => {
    if (this.#wantsStop || this.#isGuest) this.#leave();
    this.#wantsStop = true;
    this.#run?.stop();
    this.#say('stopping the run; a second Ctrl-C ends only the waiting');
  };

  /** Exits with 141 on a broken pipe. The usual status 0 would claim that the run succeeded. */
  #onOutputError = (error: NodeJS.ErrnoException): void => {
    if (error.code === 'EPIPE' || error.code === 'ECONNRESET') process.exit(brokenPipeStatus);
    this.#say(`error: cannot write the output: ${describeFsError(error).text}`);
    process.exit(unknownExitStatus);
  };

  /** Exits at once without waiting for the run, since unread output would keep Node alive. */
  #leave(): never {
    this.#say(`the run may go on: "musterctl run --stop ${this.#request.unit}" stops it`);
    process.exit(exitStatus.interrupted);
  }

  #lostContact(why: string): string {
    return `contact with the run on ${this.#place.hostname} is lost (${why})`;
  }

  #say(line: string): void {
    this.#context.terminal.printError(escapeControls(line));
  }
}

/**
 * Checks if attaching can be retried. The error `attached` ends once the old connection is gone.
 */
function isRetryable(error: unknown): boolean {
  if (!(error instanceof ApiError)) return error instanceof UnreachableError;
  return error.status >= 500 || error.code === 'attached' || error.code === 'going-down';
}
