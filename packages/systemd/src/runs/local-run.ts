import { ExecRefusedError } from '@muster/core/interfaces/exec';
import type { ExecHandle, ExecRequest, ExecResult } from '@muster/core/interfaces/exec';
import type { InvocationResult } from '@muster/core/interfaces/systemd';
import { formatUnitFailure } from '@muster/core/model/exit-status';
import { backoffMs } from '@muster/core/runtime/backoff';
import { messageOf, SystemdRefusedError } from '@muster/core/runtime/errors';
import { readRunResultFromJournal } from '../commands/journal-result.ts';
import { followExecJournal } from './run-journal.ts';
import { saveExecState } from './run-notes.ts';
import type { ExecStopReason, SavedExecState } from './run-notes.ts';
import { execHelperUnitName, addExecServiceOptions } from './run-services.ts';
import type { ExecServiceUnits } from './run-services.ts';
import {
  stdinKeeperScopeName,
  keepInputSocketOpen,
  openTerminal,
  removeExecSockets,
  ExecStdioStreams,
} from './run-streams.ts';
import type { PseudoTerminal } from './run-streams.ts';
import type { ExecDependencies } from './run-units.ts';

interface Start {
  readonly request: ExecRequest;
  readonly services: ExecServiceUnits | undefined;
}

const toJournal = ['StandardInput=null', 'StandardOutput=journal', 'StandardError=journal'];
const endOfText = Uint8Array.of(4);

/**
 * One execution of `musterctl run`. Only the musterd that took the request starts it, with a call
 * that is never retried. All later steps follow from the saved note, so any musterd can do them.
 */
export class ExecSession {
  /** Resolves when systemd has been asked to start the service, or when it never will be. */
  readonly begun: Promise<void>;
  /** Resolves when the run has ended and been cleaned up, or when musterd shuts down. */
  readonly result: Promise<ExecResult>;
  readonly #parts: ExecDependencies;
  readonly #directory: string;
  #note: SavedExecState;
  #streams: ExecStdioStreams | undefined;
  #terminal: PseudoTerminal | undefined;
  #inputHeld: Promise<void> | undefined;
  #pause = new AbortController();
  #looks = 0;
  #isReferenced = false;
  #isStopSent = false;
  /** Whether systemd accepted the start and has responded ever since, so no run was missed. */
  #isWatched = false;
  /** The time from which the run's journal is shown, in ms since the epoch. */
  #since: number;

  /** @param start - omitted when taking over a run from an earlier musterd */
  constructor(parts: ExecDependencies, directory: string, note: SavedExecState, start?: Start) {
    this.#parts = parts;
    this.#directory = directory;
    this.#note = note;
    this.#since = parts.clock.now();
    if (start === undefined && note.kind === 'attached') this.stop('hangup');
    this.begun = start === undefined ? Promise.resolve() : this.#begin(start);
    this.result = this.begun.then(() => this.#follow());
  }

  get note(): SavedExecState {
    return this.#note;
  }

  stop(reason: ExecStopReason): void {
    this.#streams?.dropInput();
    if ((this.#note.stopped ?? this.#note.result) === undefined) this.#update({ stopped: reason });
    this.wake();
  }

  wake(): void {
    this.#looks = 0;
    this.#pause.abort();
  }

  /** Returns a client's handle. Only the run's creator (`isFirst`) gets its streams. */
  attach(isFirst: boolean): ExecHandle {
    const { service: unit, kind, stopped, result } = this.#note;
    if (!isFirst && kind === 'attached' && (stopped ?? result) === undefined)
      throw new ExecRefusedError('attached', `${unit} runs already, and has another client`);
    const streams = isFirst ? this.#streams : undefined;
    const gone = new AbortController();
    const since = isFirst ? this.#since : this.#parts.clock.now();
    const detached = kind === 'attached' ? AbortSignal.abort() : gone.signal;
    const reading = { unit, since, ended: this.result, detached };
    return {
      unit,
      isNew: isFirst && this.#note.isJoined !== true,
      output: streams?.output ?? followExecJournal(this.#parts, reading),
      result: this.result,
      write: async (data) => streams?.write(data),
      endInput: () => void (this.#terminal ? streams?.write(endOfText) : streams?.endInput()),
      resize: (size) => this.#terminal?.resize(size),
      stop: () => this.stop('request'),
      detach: () => {
        gone.abort();
        streams?.abandon();
        if (streams !== undefined) this.stop('hangup');
      },
    };
  }

  async #begin({ request, services }: Start): Promise<void> {
    let isAsked = false;
    try {
      await (services === undefined ? this.#prepareJob() : this.#prepareCopy(request, services));
      if (this.#note.stopped !== undefined) throw new Error('it was stopped');
      isAsked = true;
      if (this.#note.isJoined !== true) await this.#parts.units.start(this.#note.service);
      this.#isWatched = true;
    } catch (error) {
      // A start that got no response from systemd may still happen, so record no result.
      if (isAsked && !(error instanceof SystemdRefusedError)) return;
      const reason = `${this.#note.service} did not start: ${messageOf(error)}`;
      this.#update({ result: { type: 'not-started', reason } });
    }
  }

  async #prepareJob(): Promise<void> {
    const { units } = this.#parts;
    const { service } = this.#note;
    await this.#hold();
    const before = await units.invocation(service);
    if ((await units.phase(service)) !== 'running') return this.#update({ before });
    this.#update({ before: '', isJoined: true });
    // Go back 100 ms, because systemd records this time after it has started the first process.
    this.#since = Number(await units.ofUnit(service, 'InactiveExitTimestamp')) / 1000 - 100;
  }

  async #prepareCopy(
    request: ExecRequest,
    { copy, prepare, remove }: ExecServiceUnits,
  ): Promise<void> {
    const { units } = this.#parts;
    const { service } = this.#note;
    units.write(service, addExecServiceOptions(copy, request, await this.#openStreams(request)));
    if (remove !== undefined) units.write(execHelperUnitName(service, 'remove'), remove);
    if (prepare !== undefined) {
      const name = execHelperUnitName(service, 'prepare');
      units.write(name, prepare);
      await units.start(name);
      await units.untilEnded(name);
      if ((await units.ofService(name, 'Result')) !== 'success')
        throw new Error(`its volumes or networks cannot be created: see journalctl -u ${name}`);
    }
    await this.#hold();
  }

  async #openStreams({ nohup, terminal }: ExecRequest): Promise<readonly string[]> {
    if (nohup === true) return toJournal;
    this.#streams = new ExecStdioStreams(() => this.wake());
    if (terminal === undefined) {
      const { service } = this.#note;
      return this.#streams.listen(this.#directory, async (socket) => {
        if (this.#note.result !== undefined) return;
        await (this.#inputHeld = keepInputSocketOpen(this.#parts, service, socket));
      });
    }
    const holder = execHelperUnitName(this.#note.service, 'terminal');
    this.#terminal = await openTerminal(this.#parts, holder, terminal, this.#streams);
    return this.#terminal.lines;
  }

  async #follow(): Promise<ExecResult> {
    const { units, clock, log } = this.#parts;
    let failures = 0;
    while (this.#note.clearedAt === undefined && !units.closed.aborted) {
      this.#pause = new AbortController();
      try {
        if (this.#note.result === undefined) await this.#look();
        if (this.#note.result !== undefined) await this.#clear();
      } catch (err) {
        this.#isWatched = false;
        failures += 1;
        if (failures === 3) log.warn({ err, unit: this.#note.service }, 'cannot follow a run now');
      }
      this.#looks += 1;
      if (this.#note.clearedAt === undefined)
        await clock.sleep(backoffMs(this.#looks, 5, 500), this.#pause.signal);
    }
    this.#streams?.close();
    return this.#note.result ?? { type: 'unknown', reason: 'musterd has ended before the run' };
  }

  async #look(): Promise<void> {
    const { units, clock } = this.#parts;
    const { service, before, deadline = Infinity } = this.#note;
    await this.#hold();
    const phase = await units.phase(service);
    const current = await units.invocation(service);
    if (this.#note.invocation === undefined && current !== '' && current !== before)
      this.#update({ invocation: current });
    // The invocation can differ if the job's timer has started its next run since the last poll.
    const { invocation = current } = this.#note;
    if (phase === 'down' || phase === 'exited' || invocation !== current)
      return this.#update({ result: await this.#readResult(phase === 'down') });
    if (this.#note.stopped === undefined && clock.monotonic() >= deadline) {
      const reason = `the time is over, and ${service} is still running`;
      if (this.#note.isJoined === true)
        return this.#update({ result: { type: 'unknown', reason } });
      this.stop('timeout');
    }
    if (this.#note.stopped === undefined || this.#isStopSent) return;
    // Remove the container first: killing only podman would close the input of a live container.
    await this.#removeContainer();
    await units.stop(service);
    this.#isStopSent = true;
  }

  async #readResult(isDown: boolean): Promise<ExecResult> {
    const { units } = this.#parts;
    const { service, kind, invocation } = this.#note;
    const loaded = await units.end(service);
    let end = loaded.invocationId === invocation ? loaded : null;
    // Only jobs use the journal, which has no exit status for a command that someone else stopped.
    if (end === null && kind === 'job' && invocation !== undefined)
      end = await readRunResultFromJournal(this.#parts, service, invocation);
    const isExecuted =
      kind === 'job' ||
      (await units.ofService(service, 'Type')) !== 'exec' ||
      (await units.ofUnit(service, 'ActiveEnterTimestampMonotonic')) !== 0;
    const isWatched = this.#isWatched && invocation === undefined;
    return deriveRunResult(this.#note, end, { isWatched, isExecuted, isDown });
  }

  async #clear(): Promise<void> {
    const { units, clock } = this.#parts;
    const { service, kind } = this.#note;
    if (kind !== 'job') {
      await units.remove(service);
      await this.#removeContainer();
      for (const role of ['prepare', 'remove', 'terminal'] as const)
        await units.remove(execHelperUnitName(service, role));
      await this.#inputHeld;
      await units.remove(stdinKeeperScopeName(service));
      removeExecSockets(this.#directory);
    }
    if (this.#isReferenced) await units.release(service);
    this.#update({ clearedAt: Math.ceil(clock.monotonic()) });
  }

  async #removeContainer(): Promise<void> {
    const { units, log } = this.#parts;
    const name = execHelperUnitName(this.#note.service, 'remove');
    if (this.#note.kind === 'job' || !units.has(name)) return;
    try {
      await units.start(name);
      await units.untilEnded(name);
    } catch (err) {
      // systemd starts nothing during a shutdown, which must not keep the copy from being stopped.
      if (!(err instanceof SystemdRefusedError)) throw err;
      log.warn({ err, unit: name }, 'cannot remove the container of a run');
    }
  }

  async #hold(): Promise<void> {
    if (this.#isReferenced) return;
    try {
      await this.#parts.units.hold(this.#note.service);
      this.#isReferenced = true;
    } catch (error) {
      // systemd refuses this if the unit's file is gone. The run must still be able to finish.
      if (!(error instanceof SystemdRefusedError)) throw error;
    }
  }

  /** Updates the note. A failed write, as on a full /run, must not prevent a stop or a cleanup. */
  #update(change: Partial<SavedExecState>): void {
    this.#note = { ...this.#note, ...change };
    try {
      saveExecState(this.#directory, this.#note);
    } catch (err) {
      this.#parts.log.warn({ err }, 'cannot save the state of a run for the next musterd');
    }
  }
}

/**
 * Derives the result of a `musterctl run` from what systemd knows.
 * @param end - null if systemd knows of no start
 * @param seen - whether no start can have been missed (`isWatched`), the program was executed
 * (`isExecuted`), and the service is no longer active (`isDown`)
 */
function deriveRunResult(
  { service, kind, stopped: ordered }: SavedExecState,
  end: InvocationResult | null,
  seen: Readonly<Record<'isWatched' | 'isExecuted' | 'isDown', boolean>>,
): ExecResult {
  const notStarted = (why: string): ExecResult => ({
    type: 'not-started',
    reason: `${service} did not start (${why}): see journalctl -u ${service} on its machine`,
  });
  if (end === null && !seen.isWatched)
    return { type: 'unknown', reason: `systemd no longer knows how ${service} has ended` };
  if (end === null || end.result === 'exec-condition')
    return notStarted(ordered ? 'it was stopped' : 'a condition, dependency or start limit');
  const { exit } = end;
  const result = end.result ?? 'success';
  const status = exit?.status ?? 0;
  // Any exit status counts as a start, since a command's own 217 looks like systemd's failure.
  if (exit === null && !seen.isExecuted)
    return notStarted(formatUnitFailure(service, result, exit));
  if (exit === null && kind !== 'job')
    return { type: 'unknown', reason: `systemd has no exit status of ${service}` };
  const stopped = ordered ?? (result === 'timeout' && kind !== 'job' ? 'timeout' : undefined);
  const why = stopped === undefined ? {} : { stopped };
  if (exit !== null && exit.code !== 'exited') return { type: 'exited', exit, ...why };
  // The service stays active after a real success, so it was stopped. Many exit with 0 on SIGTERM.
  const seemsSuccessful = result === 'success' || status === 0;
  if (kind !== 'job' && seen.isDown && stopped === undefined && seemsSuccessful) {
    const reason = `systemd has stopped ${service}, perhaps before it was done`;
    return { type: 'unknown', reason };
  }
  // A unit can declare another status a success, and a job can fail after its main process.
  const shown = result === 'success' && stopped === undefined ? 0 : status;
  const hasFailed = kind === 'job' && result !== 'success' && status === 0;
  return { type: 'exited', exit: { code: 'exited', status: hasFailed ? 1 : shown }, ...why };
}
