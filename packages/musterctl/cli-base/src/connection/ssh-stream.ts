import type { ChildProcessByStdio } from 'node:child_process';
import { Duplex } from 'node:stream';
import type { Readable, Writable } from 'node:stream';

export type SshProcess = ChildProcessByStdio<Writable, Readable, Readable>;

/** The limit for buffered error output, and for output that precedes the HTTP response. */
const maxKept = 16 * 1024;

/**
 * How long to wait for the end of standard error after ssh has ended. With ControlPersist, some
 * versions of ssh leave a process in the background that keeps it open.
 */
const stderrWaitMs = 200;

/**
 * A stream over the standard input and output of an ssh process. It ends when ssh ends. If ssh
 * fails, the stream's error has the reason in one sentence. Destroying the stream ends ssh.
 */
export class SshStream extends Duplex {
  #child: SshProcess;
  readonly #starts: (() => SshProcess)[];
  readonly #skipTo: string;
  /** Everything that was written, as long as another ssh may have to send it again. */
  #unanswered: Buffer[] | null;
  #errorOutput = '';
  /** Buffers output, such as a login banner, until the response begins. It is null afterwards. */
  #skipped: Buffer | null;
  #idleMs = 0;
  #idleTimer: NodeJS.Timeout | undefined;

  /**
   * @param starts - start ssh. If one fails before any response, the next one gets the same input.
   *   That is safe only with TLS, which sends no request before a response.
   * @param skipTo - the first characters of the response. Anything before them is skipped, because
   *   a login may print text first. If null, nothing is skipped.
   */
  constructor(
    starts: readonly (() => SshProcess)[],
    { skipTo }: { readonly skipTo: string | null },
  ) {
    super();
    this.#starts = [...starts];
    this.#skipTo = skipTo ?? '';
    this.#skipped = skipTo === null ? null : Buffer.alloc(0);
    this.#unanswered = starts.length > 1 ? [] : null;
    this.#child = this.#startNext();
  }

  override _read(): void {
    this.#child.stdout.resume();
  }

  override _write(piece: Buffer, _: BufferEncoding, done: () => void): void {
    this.#touch();
    this.#unanswered?.push(piece);
    this.#child.stdin.write(piece, () => done());
  }

  override _final(done: () => void): void {
    this.#child.stdin.end(() => done());
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    clearTimeout(this.#idleTimer);
    killSsh(this.#child);
    done(error);
  }

  /**
   * Works like the method of a socket: emits `timeout` after this time without data; 0 turns it
   * off.
   */
  setTimeout(ms: number): this {
    this.#idleMs = ms;
    this.#touch();
    return this;
  }

  /** A no-op for Node's HTTP client, which expects a socket. ssh keeps the event loop alive. */
  ref(): this {
    return this;
  }

  #startNext(): SshProcess {
    const child = this.#starts.shift()?.();
    if (child === undefined) throw new TypeError('a tunnel needs a host');
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      this.#errorOutput = (this.#errorOutput + text).slice(-maxKept);
    });
    child.stdout.on('data', (piece: Buffer) => this.#receive(piece));
    // Write errors are ignored, because the child's `close` event reports the real reason.
    child.stdin.on('error', () => {});
    child.once('error', (error: NodeJS.ErrnoException) => {
      this.destroy(new Error(error.code === 'ENOENT' ? noProgram : error.message));
    });
    // The stream ends when ssh exits rather than at EOF, because only then is its status known.
    let timer: NodeJS.Timeout | undefined;
    child.once('exit', () => {
      timer = setTimeout(() => child.stderr.destroy(), stderrWaitMs);
    });
    child.once('close', (status) => {
      clearTimeout(timer);
      this.#end(status);
    });
    for (const piece of this.#unanswered ?? []) child.stdin.write(piece);
    return child;
  }

  #touch(): void {
    clearTimeout(this.#idleTimer);
    if (this.#idleMs === 0 || this.destroyed) return;
    this.#idleTimer = setTimeout(() => this.emit('timeout'), this.#idleMs);
  }

  #receive(piece: Buffer): void {
    this.#touch();
    this.#unanswered = null;
    if (this.#skipped === null) return this.#forward(piece);
    const all = Buffer.concat([this.#skipped, piece]);
    const start = startOf(this.#skipTo, all);
    if (start !== null) {
      this.#skipped = null;
      this.#forward(all.subarray(start));
    } else if (all.length > maxKept) {
      this.destroy(new Error(`it answers with something else: ${firstLine(all)}`));
    } else {
      this.#skipped = all;
    }
  }

  #forward(piece: Buffer): void {
    if (!this.push(piece)) this.#child.stdout.pause();
  }

  #end(status: number | null): void {
    const hasNoAnswer = this.#skipped !== null;
    if (this.#unanswered !== null && this.#starts.length > 0 && !this.destroyed)
      this.#child = this.#startNext();
    else if (status === 0 && !hasNoAnswer) this.push(null);
    else this.destroy(new Error(explainEnd(status, this.#errorOutput, firstLine(this.#skipped))));
  }
}

/**
 * Kills ssh if it was started. Without a pid, the signal could hit this program's process group.
 */
export function killSsh(child: SshProcess): void {
  if (child.pid !== undefined) child.kill();
}

export const noProgram = 'there is no program ssh in PATH';

/** Finds a text at the beginning of a line. Returns its position, or null. */
function startOf(text: string, bytes: Buffer): number | null {
  for (let at = bytes.indexOf(text); at !== -1; at = bytes.indexOf(text, at + 1)) {
    if (at === 0 || bytes[at - 1] === 0x0a) return at;
  }
  return null;
}

function firstLine(bytes: Buffer | null): string {
  const lines = (bytes ?? '').toString('utf8').split('\n');
  return (lines.find((line) => line.trim() !== '') ?? '').trim().slice(0, 200);
}

/**
 * Explains why ssh has ended, with the last error message of ssh or of the remote command.
 * @param printed - the first line of output, if there was no response
 */
export function explainEnd(status: number | null, errorOutput: string, printed: string): string {
  const lines = errorOutput.split(/\r?\n/).map((line) => line.trim());
  const reason = lines.findLast((line) => line !== '' && !ignoredLine.test(line));
  if (reason !== undefined) {
    const bare = reason.replace(prefixes, '').replace(/\.$/, '');
    return bare.startsWith('Host key verification failed')
      ? `${bare}: connect with ssh once to see more`
      : bare;
  }
  if (printed !== '') return `it says "${printed}"`;
  const how = status === null ? 'a signal' : `status ${status}`;
  return status === 0 ? 'ssh ended before there was an answer' : `ssh ended with ${how}`;
}

const ignoredLine =
  /^(?:Warning: Permanently added |Killed by signal |debug\d: |stdio forwarding failed)/;
const prefixes = /^(?:ssh: |channel \d+: open failed: |error: |cannot reach musterd at \S+: )+/;
