import { StringDecoder } from 'node:string_decoder';
import { setImmediate } from 'node:timers/promises';
import type { RemoteRun } from '@muster/client/remote-run';
import type { ExecOutput } from '@muster/core/interfaces/exec';
import { CommandFailedError } from '@muster/core/runtime/command-errors';
import { escapeControls } from '@muster/core/text/printable';
import { maskTexts, textsToMask } from './mask-values.ts';

/** The requests that builder.sh knows. */
type BuilderStep =
  'prepare' | 'values' | 'build' | 'list' | 'disk-size' | 'make-room' | 'send' | 'clean';

/** The run has ended although a reply was due. Its result says why. */
class BuilderEndedError extends Error {
  override readonly name = 'BuilderEndedError';
}

const maxLineLength = 16 * 1024;
/** Linux starts no program with a larger environment. */
const maxValuesBytes = 6 * 1024 ** 2;
const damagedReply = 'the builder has sent a damaged reply: apply again';
// oxlint-disable-next-line no-control-regex -- Terminal codes begin with the escape character.
const terminalCodes = /\x1b\[[\d;?]*[A-Za-z]/g;

/** Exchanges requests and replies with builder.sh, whose first lines describe them. */
export class BuilderChannel {
  readonly #run: Pick<RemoteRun, 'write' | 'endInput'>;
  readonly #output: AsyncIterator<ExecOutput>;
  readonly #log: (line: string) => void;
  readonly #decoder = new StringDecoder();
  #masked: readonly string[] = [];
  #unlogged = '';
  #unread: Buffer = Buffer.alloc(0);
  /** The bytes of the last `data` reply that have not been read. */
  #dataLeft = 0;
  hasReplied = false;

  /** @param log - gets each line that the build prints */
  constructor(run: Pick<RemoteRun, 'write' | 'endInput' | 'output'>, log: (line: string) => void) {
    this.#run = run;
    this.#output = run.output[Symbol.asyncIterator]();
    this.#log = log;
  }

  /** Sends a request, and returns the words of the reply. @throws {BuilderEndedError} */
  async request(step: BuilderStep, words: readonly string[]): Promise<string[]> {
    // A refused upload leaves its data unread.
    for await (const _ of this.data());

    const body = Buffer.from(words.map((word) => `${word}\0`).join(''));
    await this.#run.write(Buffer.concat([Buffer.from(`${step} ${body.length}\n`), body]));

    while (!this.#unread.includes('\n') && this.#unread.length < maxLineLength) await this.#fill();
    const reply = this.#take(this.#unread.indexOf('\n') + 1)
      .toString()
      .trimEnd()
      .split(' ');
    this.hasReplied = true;
    if (reply[0] === 'data') this.#dataLeft = parseDataSize(reply[1]);
    return reply;
  }

  /** Yields the bytes of a `data` reply. @throws {BuilderEndedError} */
  async *data(): AsyncGenerator<Uint8Array> {
    while (this.#dataLeft > 0) {
      if (this.#unread.length === 0) await this.#fill();
      const piece = this.#take(this.#dataLeft);
      this.#dataLeft -= piece.length;
      yield piece;
    }
  }

  /** Masks the values that these variables have in the builder, in all that is logged from now on. */
  async maskVariables(names: readonly string[]): Promise<void> {
    if (names.length === 0) return;
    const [code] = await this.request('values', names);
    if (code !== 'data' || this.#dataLeft > maxValuesBytes)
      throw new CommandFailedError(damagedReply);
    const values = Buffer.concat(await Array.fromAsync(this.data()));
    this.#masked = textsToMask(values.toString().split('\0'));
  }

  /** Lets the script end, and logs the rest of the build's output. */
  async end(): Promise<void> {
    this.#run.endInput();
    while ((await this.#nextReplyBytes()) !== null);
    if (this.#unlogged !== '') await this.#logText('\n');
  }

  #take(length: number): Buffer {
    const taken = this.#unread.subarray(0, length);
    this.#unread = this.#unread.subarray(taken.length);
    return taken;
  }

  async #fill(): Promise<void> {
    const bytes = await this.#nextReplyBytes();
    if (bytes === null) throw new BuilderEndedError('the build has ended early');
    this.#unread = Buffer.concat([this.#unread, bytes]);
  }

  async #nextReplyBytes(): Promise<Uint8Array | null> {
    for (;;) {
      const next = await this.#output.next();
      if (next.done === true) return null;
      if (next.value.stream === 'stdout') return next.value.data;
      await this.#logText(this.#decoder.write(Buffer.from(next.value.data)));
      // A build that floods its log must not keep musterd from its other work.
      await setImmediate();
    }
  }

  async #logText(text: string): Promise<void> {
    const all = this.#unlogged + text;
    const longest = this.#masked[0]?.length ?? 0;
    const afterLines = all.lastIndexOf('\n') + 1;
    const isTooLong = all.length - afterLines > maxLineLength + longest;
    const end = isTooLong ? all.length : afterLines;
    const masked = await maskTexts(all.slice(0, end).replace(terminalCodes, ''), this.#masked);
    // The end of a line that is cut may be the beginning of a value, so it waits for the rest.
    const cut = Math.max(0, masked.length - (isTooLong ? longest : 0));
    this.#unlogged = masked.slice(cut) + all.slice(end);
    const lines = masked.slice(0, cut).split('\n');
    if (!isTooLong) lines.pop();

    for (const line of lines) {
      // Of a progress bar that overwrites itself, only the last state is shown.
      const shown = line.trimEnd().split('\r').at(-1) ?? '';
      this.#log(escapeControls(shown.replaceAll('\t', '    ')));
    }
  }
}

/** A build can forge this number. With a fraction, `data` would block the event loop for ever. */
function parseDataSize(word = ''): number {
  if (/^\d{1,15}$/.test(word)) return Number(word);
  throw new CommandFailedError(damagedReply);
}
