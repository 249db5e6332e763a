import type { ProcessExit } from '../model/exit-status.ts';
import { MusterError } from '../runtime/errors.ts';

export interface TerminalSize {
  readonly rows: number;
  readonly columns: number;
}

/**
 * What `musterctl run` executes. `command` runs `words` in a transient copy of the unit, and
 * `own-command` runs the unit's `ExecStart=` there. `job` starts the unit itself, or the service of
 * a timer. A job has no input, and only `stop` and the timeout end it early. `exec` runs `words`
 * inside the unit's running container.
 */
type RunWork =
  | { readonly type: 'command'; readonly words: readonly string[] }
  | { readonly type: 'exec'; readonly words: readonly string[] }
  | { readonly type: 'own-command' }
  | { readonly type: 'job' };

export interface ExecRequest {
  /** An idempotency key of 8 to 32 random hex digits. A known id never starts anything. */
  readonly id: string;
  /** The boot id from the machine's presence. The request is refused in any other boot. */
  readonly bootId: string;
  /** A unit that is assigned to this machine. It must not be a template. */
  readonly unit: string;
  readonly work: RunWork;
  /** With a terminal, all output is `stdout`. `term` is the value of `$TERM`. */
  readonly terminal?: TerminalSize & { readonly term?: string };
  /** The command outlives its caller and musterd. It has no input, and logs to the journal. */
  readonly nohup?: boolean;
  /** The machine stops the run after this time. */
  readonly timeoutMs?: number;
  /** The caller is reconnecting to a command, so an unknown id is refused and not started. */
  readonly attachOnly?: boolean;
}

/**
 * The error codes of a refused request. After `other-boot`, `unknown-run` and `attached`, an
 * earlier request with the same id may have started the command. `not-runnable` means that the kind
 * of work does not suit the unit.
 */
type ExecRefusalCode =
  | 'invalid-run'
  | 'other-boot'
  | 'unknown-run'
  | 'attached'
  | 'not-here'
  | 'not-runnable'
  | 'too-many-runs'
  | 'going-down'
  | 'cannot-start';

/** A request of `musterctl run` was refused, and has started nothing. */
export class ExecRefusedError extends MusterError {
  readonly code: ExecRefusalCode;

  constructor(code: ExecRefusalCode, message: string) {
    super(message);
    this.code = code;
  }
}

/** How a command ended. `stopped` says why muster ended it. Each `reason` is a full sentence. */
export type ExecResult =
  | {
      readonly type: 'exited';
      readonly exit: ProcessExit;
      readonly stopped?: 'request' | 'timeout' | 'hangup';
    }
  | { readonly type: 'not-started'; readonly reason: string }
  | { readonly type: 'unknown'; readonly reason: string };

export interface ExecOutput {
  readonly stream: 'stdout' | 'stderr';
  readonly data: Uint8Array;
}

/** Connects one caller to a running command. No member throws or rejects, even after it ends. */
export interface ExecHandle {
  /** The systemd unit that runs the command: the transient copy, or the job's own service. */
  readonly unit: string;
  /** This is false if the id was known, or the job was running already. */
  readonly isNew: boolean;
  /**
   * Read this stream once, to its end, and then await `result`. The command blocks while nobody
   * reads. For a job and with `nohup`, the output is the journal, from the start if the id is new.
   */
  readonly output: AsyncIterable<ExecOutput>;
  readonly result: Promise<ExecResult>;
  /** Writes to stdin, and resolves when more may be written. Input that is not read is dropped. */
  write(data: Uint8Array): Promise<void>;
  /** Closes the command's stdin. */
  endInput(): void;
  resize(size: TerminalSize): void;
  /** Stops the run as `systemctl stop` does. The rest of the output and the result still come. */
  stop(): void;
  /**
   * Disconnects the caller and ends `output`. Every caller must call it at the end. A job or a
   * `nohup` command keeps running. Any other command is stopped before its input is closed.
   */
  detach(): void;
}

/** Executes the commands of `musterctl run` on this machine, each at most once. */
export interface ExecRunner {
  /**
   * Starts a run, or attaches to the one with this id. A result is kept for ten minutes.
   * @throws {ExecRefusedError}
   */
  open(request: ExecRequest): Promise<ExecHandle>;
  /**
   * Stops the commands of a unit, or of all instances of a template, and waits until they end.
   * @returns the `unit` of each command that was running
   */
  stop(unit: string): Promise<readonly string[]>;
}
