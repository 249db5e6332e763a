import type { RemoteRun } from '@muster/client/remote-run';
import type { ExecRequest } from '@muster/core/interfaces/exec';
import { CommandFailedError } from '@muster/core/runtime/command-errors';
import { abortable, linkSignals } from '@muster/core/runtime/signals';
import { escapeControls } from '@muster/core/text/printable';
import type { ExecTargetBody } from '@muster/protocol/bodies';
import { dataMoveScript } from '../scripts/move-script.ts';
import { dataRestoreScript } from '../scripts/restore-script.ts';
import { ContactLostError, LockRefusedError, StepKilledError } from './host.ts';
import type { CopyOptions, DataScript, DataSteps } from './host.ts';

const commands: Readonly<Record<DataScript, readonly string[]>> = {
  move: ['bash', '-c', dataMoveScript],
  restore: ['bash', '-c', dataRestoreScript],
  // A container's entrypoint might ignore the command and still succeed, so the shell confirms it.
  command: ['sh', '-c', 'sh -ec "$2" </dev/null >&2 && echo "$1-done"'],
};

const rsyncOptions = [
  '-aHAXS',
  '--numeric-ids',
  '--delete',
  '--inplace',
  // This compares times in nanoseconds and not in seconds.
  '--modify-window=-1',
  // rsync sends the holes of sparse files as zeros, which the fastest compression removes.
  '--compress',
  '--compress-level=1',
];
/** rsync ends with these if files change or vanish while it reads them. */
const changedFilesStatuses = [23, 24];
const sigterm = 15;
const maxErrorLength = 1000;

type RunStarter = (request: ExecRequest) => Promise<RemoteRun>;

/** Runs the steps of the script of a move or restore on one machine, as `musterctl run` does. */
export class DataStepRunner implements DataSteps {
  readonly hostname: string;
  readonly #startRun: RunStarter;
  readonly #place: ExecTargetBody;
  readonly #command: readonly string[];
  readonly #lostLock = new AbortController();
  readonly #gone: AbortSignal | undefined;

  /** @param gone - ends all steps with its reason */
  constructor(
    startRun: RunStarter,
    place: ExecTargetBody,
    script: DataScript,
    id: string,
    gone?: AbortSignal,
  ) {
    this.#gone = gone;
    this.hostname = escapeControls(place.hostname);
    this.#startRun = startRun;
    this.#place = place;
    this.#command = [...commands[script], 'muster', id];
  }

  async run(
    step: string,
    args: readonly string[],
    signal?: AbortSignal,
    onOutput?: (text: string) => void,
  ): Promise<string> {
    signal?.throwIfAborted();
    const pieces: Uint8Array[] = [];
    const collect = (data: Uint8Array): void => {
      pieces.push(data);
      onOutput?.(Buffer.from(data).toString());
    };
    const run = await this.#start(step, args);
    run.endInput();
    await this.#follow(run, collect, { signal });
    return Buffer.concat(pieces).toString();
  }

  async lock(): Promise<() => void> {
    const run = await this.#start('lock', []);
    await new Promise((resolve, reject) => void this.#follow(run, resolve, {}).catch(reject)).catch(
      (error: unknown) => {
        const isRefusal =
          error instanceof CommandFailedError && !(error instanceof ContactLostError);
        throw isRefusal ? new LockRefusedError(error.message) : error;
      },
    );
    void run.result.then(() =>
      this.#lostLock.abort(new ContactLostError(`contact with ${this.hostname} was lost`)),
    );
    return () => run.detach();
  }

  /** The data pass through this process, which reads no faster than the target takes them. */
  async copyTo(target: DataStepRunner, path: string, copy: CopyOptions): Promise<void> {
    const { isLive, comparesContent, signal, onBytes } = copy;
    signal.throwIfAborted();
    const options = [...rsyncOptions, ...(comparesContent ? ['--checksum'] : [])];
    const ending = { signal, allowed: isLive ? changedFilesStatuses : [] };
    const sender = await this.#start('send', [...options, `${path}/`]);
    let receiver: RemoteRun | undefined;
    let received = Promise.resolve();
    let head = '';
    const forward = async (data: Uint8Array): Promise<void> => {
      onBytes(data.length);
      if (receiver !== undefined) return receiver.write(data);
      head += Buffer.from(data).toString('latin1');
      const end = head.indexOf('\n');
      if (end < 0) return;
      // Only rsync's capabilities are taken from the line, so that the source cannot choose a command.
      const capabilities = /e\d*\.\w*/.exec(head.slice(0, end))?.[0] ?? 'e.';
      receiver = await target.#start('receive', [path, ...options, `-${capabilities}`]);
      received = target.#follow(receiver, (answer) => sender.write(answer), ending);
      void received.catch(() => {}).then(() => sender.endInput());
      await receiver.write(Buffer.from(head.slice(end + 1), 'latin1'));
    };
    const sent = this.#follow(sender, forward, ending);
    await target.#whileInContact(sent.catch(() => {})).finally(() => sender.detach());
    receiver?.endInput();
    // One side's failure breaks the other's connection, and either message may have the cause.
    await allOrThrow([received, sent]);
  }

  async #start(step: string, args: readonly string[]): Promise<RemoteRun> {
    this.#gone?.throwIfAborted();
    this.#lostLock.signal.throwIfAborted();
    const { unit, bootId } = this.#place;
    const id = process.getBuiltinModule('node:crypto').randomBytes(8).toString('hex');
    const words = [...this.#command, step, ...args];
    const starting = this.#startRun({ id, bootId, unit, work: { type: 'command', words } });
    // The caller gets the error of the start. This only ends a run that has outlasted the contact.
    void starting.then(
      (run) => this.#whileInContact(run.result).catch(() => run.detach()),
      () => {},
    );
    return this.#whileInContact(starting);
  }

  /** A call to a machine that has lost power may hang for minutes, while the units are stopped. */
  #whileInContact<T>(work: Promise<T>): Promise<T> {
    const { signal, unlink } = linkSignals([this.#gone, this.#lostLock.signal]);
    return abortable(work, signal).finally(unlink);
  }

  /** Passes on the output of a run until it has ended, also after the signal has stopped it. */
  async #follow(
    run: RemoteRun,
    onOutput: (data: Uint8Array) => unknown,
    { signal, allowed = [] }: { signal?: AbortSignal | undefined; allowed?: readonly number[] },
  ): Promise<void> {
    const stop = (): void => run.stop();
    if (signal?.aborted === true) stop();
    signal?.addEventListener('abort', stop);
    let errors = '';
    try {
      for await (const { stream, data } of run.output) {
        if (stream === 'stdout') await onOutput(data);
        else errors = (errors + Buffer.from(data).toString()).slice(-maxErrorLength);
      }
    } finally {
      signal?.removeEventListener('abort', stop);
      run.detach();
    }
    const result = await run.result;
    if (result.type === 'exited' && result.stopped === undefined && result.exit.code === 'exited') {
      if ([0, ...allowed].includes(result.exit.status)) return;
      errors ||= `the command has ended with status ${result.exit.status}`;
    }
    const why = result.type === 'exited' ? errors.trim() || 'a step was stopped' : result.reason;
    const lines = why.split('\n').map(escapeControls);
    const message = `on ${this.hostname}: ${lines.join('\n  ')}`;
    // A step gets SIGTERM when its machine shuts down, or has lost the connection to this process.
    const isLost =
      result.type === 'exited'
        ? result.stopped === 'hangup' ||
          (result.exit.code === 'killed' && result.exit.status === sigterm)
        : result.type !== 'not-started';
    throw isLost || this.#lostLock.signal.aborted
      ? new StepKilledError(message)
      : new CommandFailedError(message);
  }
}

/** Like `Promise.all`, but it waits for all to end, and reports every step that has failed. */
export async function allOrThrow<T>(steps: readonly Promise<T>[]): Promise<T[]> {
  const failures = (await Promise.allSettled(steps)).flatMap((end) =>
    end.status === 'rejected' && end.reason instanceof CommandFailedError ? end.reason : [],
  );
  if (failures.length < 2) return Promise.all(steps);
  const message = failures.map((each) => each.message).join('\n');
  const isLost = failures.some((each) => each instanceof ContactLostError);
  throw isLost ? new StepKilledError(message) : new CommandFailedError(message);
}
